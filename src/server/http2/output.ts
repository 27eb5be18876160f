const smallestBytes = 512;
const empty = Buffer.alloc(0);

/** Spare buffers by size. All connections share them, and at most one buffer of each size is kept. */
const spares = new Map<number, Buffer>();

/** Offers a buffer from `Output.take` for reuse. The caller must not use it afterwards, because it is overwritten. */
export function recycle({ buffer, length }: Buffer): void {
  // Smaller buffers may be slices of Node's shared pool, so they must not be reused.
  if (length > Buffer.poolSize / 2) spares.set(buffer.byteLength, Buffer.from(buffer));
}

/**
 * Collects the bytes that are ready to be sent. Frames are written in place, so that each iteration of the event loop needs
 * only one buffer and one socket write.
 */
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
    // The next batch of output probably needs as much space as this batch.
    this.#expectedBytes = smallestBytes;
    while (this.#expectedBytes < this.length) this.#expectedBytes *= 2;
    this.bytes = empty;
    this.length = 0;
    return taken;
  }
}
