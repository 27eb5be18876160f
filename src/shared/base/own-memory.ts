/**
 * Copies bytes into a buffer outside Node's buffer pool. Use this for bytes that are kept: a pooled log entry of 24
 * bytes would keep a whole block of the pool in memory, which has 64 KiB.
 */
export function copyOf(bytes: Uint8Array): Buffer {
  const own = Buffer.allocUnsafeSlow(bytes.length);
  own.set(bytes);
  return own;
}

/** The size is measured, because the pool of Node.js 26 is a little larger than `Buffer.poolSize`. */
const poolBytes = Buffer.allocUnsafe(1).buffer.byteLength;

/** Copies only bytes that lie in Node's buffer pool. */
export function inOwnMemory(bytes: Buffer): Buffer {
  return bytes.buffer.byteLength === poolBytes ? copyOf(bytes) : bytes;
}

/** The estimated memory of a buffer outside the pool, besides its bytes. Half of it lies outside the heap. */
export const bytesPerOwnBuffer = 400;
