const smallestBytes = 512;
const empty = Buffer.alloc(0);

/** One of each size, for all connections. */
const spares = new Map<number, Buffer>();

/** @param taken from an output. It is overwritten from now on */
export function recycle({ buffer, length }: Buffer): void {
  // Shorter ones share their memory with others.
  if (length > Buffer.poolSize / 2) spares.set(buffer.byteLength, Buffer.from(buffer));
}

/** Bytes that are ready to be sent. Frames are written in place, so that each turn makes one buffer and one write. */
export class Output {
  bytes: Buffer = empty;
  length = 0;
  #expectedBytes = smallestBytes;

  /** Makes room for `count` more bytes. @returns where they begin; the caller writes all of them */
  append(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length > this.bytes.length) this.#grow();
    return at;
  }

  appendByte(value: number): void {
    const at = this.append(1);
    this.bytes[at] = value;
  }

  #grow(): void {
    let size = Math.max(this.#expectedBytes, this.bytes.length * 2);
    while (size < this.length) size *= 2;
    const larger = spares.get(size) ?? Buffer.allocUnsafe(size);
    spares.delete(size);
    this.bytes.copy(larger);
    this.bytes = larger;
  }

  take(): Buffer {
    const taken = this.bytes.subarray(0, this.length);
    // The next turn probably needs as much as this one.
    this.#expectedBytes = smallestBytes;
    while (this.#expectedBytes < this.length) this.#expectedBytes *= 2;
    this.bytes = empty;
    this.length = 0;
    return taken;
  }
}
