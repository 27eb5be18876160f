const slabBytes = 8 * 1024;

let slab = Buffer.alloc(0);
let used = 0;

/**
 * Copies an encoding that a cache will keep. In Node's buffer pool, it would lie between the buffers of finished requests,
 * and would keep all of them in memory. Here it lies only beside other cached encodings.
 */
export function forCache(bytes: Uint8Array): Buffer {
  if (used + bytes.length > slab.length) [slab, used] = [Buffer.allocUnsafeSlow(Math.max(slabBytes, bytes.length)), 0];
  slab.set(bytes, used);
  used += bytes.length;
  return slab.subarray(used - bytes.length, used);
}
