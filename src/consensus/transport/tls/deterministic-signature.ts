import { p256 } from '@noble/curves/nist.js';

/**
 * Signs with ECDSA on P-256 and SHA-256, and always returns the same signature for the same input (RFC 6979). Node.js
 * offers only random signatures. Loading the library takes tens of milliseconds, so only the command `ca` imports this file.
 * @param privateKey the 32 bytes of the private scalar
 * @returns the signature in DER
 */
export function signDeterministically(message: Buffer, privateKey: Buffer): Buffer {
  return Buffer.from(p256.sign(message, privateKey, { format: 'der', lowS: false }));
}
