/** Long responses use their buffers again. On Node.js 24, each new one brings the next complete garbage collection closer. */

const stepBytes = 64 * 1024;
const longestBytes = 1024 * 1024;
const mostSpares = 16;

const spares: ArrayBufferLike[] = [];
const lent = new WeakSet<Uint8Array>();

/** As `Buffer.allocUnsafe`, for a response that only one call sends. */
export function borrowBuffer(length: number): Buffer {
  if (length < stepBytes || length > longestBytes) return Buffer.allocUnsafe(length);
  const size = Math.ceil(length / stepBytes) * stepBytes;
  const at = spares.findLastIndex(({ byteLength }) => byteLength === size);
  const [memory = Buffer.allocUnsafeSlow(size).buffer] = at < 0 ? [] : spares.splice(at, 1);
  const buffer = Buffer.from(memory, 0, length);
  lent.add(buffer);
  return buffer;
}

/** Nobody may read it afterwards. Does nothing for a buffer that is not borrowed, and it is no mistake to keep one. */
export function returnBuffer(buffer: Uint8Array): void {
  if (buffer.length >= stepBytes && lent.delete(buffer) && spares.push(buffer.buffer) > mostSpares) spares.shift();
}
