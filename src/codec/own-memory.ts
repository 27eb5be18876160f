/** The same bytes in memory of their own. For bytes that are kept: in Node's buffer pool, a log entry of 24 bytes would keep 8 KB. */
export function copyOf(bytes: Uint8Array): Buffer {
  const own = Buffer.allocUnsafeSlow(bytes.length);
  own.set(bytes);
  return own;
}

/** Copies only bytes that lie in Node's buffer pool. */
export function inOwnMemory(bytes: Buffer): Buffer {
  return bytes.buffer.byteLength === Buffer.poolSize ? copyOf(bytes) : bytes;
}
