import { createHash, hkdfSync, randomInt } from 'node:crypto';

const alphabet = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

/** 202 bits. */
const randomCharacters = 34;
const checkCharacters = 6;

export const tokenPrefix = 'mft_';

/** SHA-256, hexadecimal. Tokens are compared by it, so that the duration reveals neither length nor prefix. */
export const hashOf = (token: string): string => createHash('sha256').update(token).digest('hex');

const withChecksum = (beginning: string): string => beginning + hashOf(beginning).slice(0, checkCharacters);

/** Scanners for leaked secrets can recognise it by its prefix and its checksum. */
export function newToken(): string {
  const random = Array.from({ length: randomCharacters }, () => alphabet[randomInt(alphabet.length)]);
  return withChecksum(tokenPrefix + random.join(''));
}

export function hasChecksum(token: string): boolean {
  return token === withChecksum(token.slice(0, tokenPrefix.length + randomCharacters));
}

/**
 * For operators. Derived with HKDF-SHA-256 (RFC 5869), so that the cluster secret itself is never sent to a client port. The
 * derivation must never change: the command line and the members of two releases have to agree on it.
 */
export function adminTokenOf(clusterSecret: string): string {
  return Buffer.from(hkdfSync('sha256', clusterSecret, '', 'manifest admin token v1', 32)).toString('base64url');
}
