import { createECDH, createHash, createHmac } from 'node:crypto';
import * as der from './der.ts';

/** The order n of the curve P-256 (NIST SP 800-186, section 3.2.1.3). */
export const curveOrder = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

const numberOf = (bytes: Buffer): bigint => BigInt(`0x${bytes.toString('hex')}`);
const bytesOf = (value: bigint): Buffer => Buffer.from(value.toString(16).padStart(64, '0'), 'hex');

/**
 * Signs with ECDSA on P-256 and SHA-256, and always returns the same signature for the same input (RFC 6979). Node.js
 * offers only random signatures. The arithmetic does not take constant time, so never sign a message that a client
 * can choose.
 * @param privateKey the 32 bytes of the private scalar
 * @returns the signature in DER
 */
export function signDeterministically(message: Buffer, privateKey: Buffer): Buffer {
  const hash = numberOf(createHash('sha256').update(message).digest()) % curveOrder;
  const nextNonce = noncesFor(privateKey, bytesOf(hash));
  for (;;) {
    const nonce = nextNonce();
    if (nonce === 0n || nonce >= curveOrder) continue;
    // The public key of the nonce is the point whose x coordinate the signature needs.
    const ecdh = createECDH('prime256v1');
    ecdh.setPrivateKey(bytesOf(nonce));
    const r = numberOf(ecdh.getPublicKey().subarray(1, 33)) % curveOrder;
    const s = (inverseOf(nonce) * (hash + r * numberOf(privateKey))) % curveOrder;
    if (r !== 0n && s !== 0n) return der.sequence(positiveInteger(r), positiveInteger(s));
  }
}

/** Returns the generator of nonces from RFC 6979, section 3.2. */
function noncesFor(privateKey: Buffer, hash: Buffer): () => bigint {
  let key: Buffer = Buffer.alloc(32, 0);
  let value: Buffer = Buffer.alloc(32, 1);
  const mac = (...parts: readonly Buffer[]) => createHmac('sha256', key).update(Buffer.concat(parts)).digest();
  const mix = (separator: number, ...input: readonly Buffer[]) => {
    key = mac(value, Buffer.from([separator]), ...input);
    value = mac(value);
  };
  mix(0, privateKey, hash);
  mix(1, privateKey, hash);
  return () => {
    value = mac(value);
    const nonce = numberOf(value);
    mix(0);
    return nonce;
  };
}

/** The order is prime, so the inverse is the power n - 2 (Fermat's little theorem). */
function inverseOf(value: bigint): bigint {
  let result = 1n;
  for (const bit of (curveOrder - 2n).toString(2)) {
    result = (result * result * (bit === '1' ? value : 1n)) % curveOrder;
  }
  return result;
}

/** DER requires the fewest bytes in which the highest bit, which is the sign, is 0. */
function positiveInteger(value: bigint): Buffer {
  const length = Math.floor(value.toString(2).length / 8) + 1;
  return der.integer(Buffer.from(value.toString(16).padStart(2 * length, '0'), 'hex'));
}
