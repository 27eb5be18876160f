import { crc32c } from 'node:zlib';

// `@types/node` lacks this function of Node.js 26.15.
declare module 'node:zlib' {
  function crc32c(data: Uint8Array | string, value?: number): number;
}

/** CRC32C (RFC 3720, appendix B.4) of `data`, continuing `previous`, as an unsigned 32-bit integer. */
export function checksum(data: Uint8Array | string, previous = 0): number {
  return crc32c(data, previous);
}
