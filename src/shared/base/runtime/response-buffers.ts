/**
 * Large responses reuse their buffers, whose sizes are multiples of this. Each newly allocated buffer
 * brings the next full garbage collection closer.
 */

const stepBytes = 64 * 1024;
const maxBytes = 1024 * 1024;
const maxSpares = 16;

const spares: ArrayBufferLike[] = [];
const lent = new WeakSet<Uint8Array>();

/**
 * Works like `Buffer.allocUnsafe`, but may reuse a returned buffer. Use it only for a response that a single call
 * sends.
 */
export function borrowBuffer(length: number): Buffer {
  if (length < stepBytes || length > maxBytes) return Buffer.allocUnsafe(length);
  const size = Math.ceil(length / stepBytes) * stepBytes;
  const at = spares.findLastIndex(({ byteLength }) => byteLength === size);
  const [memory = Buffer.allocUnsafeSlow(size).buffer] = at < 0 ? [] : spares.splice(at, 1);
  const buffer = Buffer.from(memory, 0, length);
  lent.add(buffer);
  return buffer;
}

/**
 * Puts a borrowed buffer back into the pool. Nobody may read the buffer afterwards. Other buffers are ignored, and a
 * borrowed buffer that is never returned is simply garbage-collected.
 */
export function returnBuffer(buffer: Uint8Array): void {
  if (buffer.length >= stepBytes && lent.delete(buffer) && spares.push(buffer.buffer) > maxSpares) spares.shift();
}
