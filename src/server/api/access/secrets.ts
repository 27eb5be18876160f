import { createHash, hkdfSync, randomInt } from 'node:crypto';

const alphabet = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

/** This many random characters give a token 202 bits of entropy. */
const randomCharacters = 34;
const checkCharacters = 6;

export const tokenPrefix = 'mft_';

/**
 * Returns SHA-256 in hexadecimal. Tokens are compared by their hash, so the time of a comparison reveals neither length nor
 * prefix.
 */
export const hashOf = (token: string): string => createHash('sha256').update(token).digest('hex');

/** Returns the 128 bits with which an invitation for hosts names the text of its CA. */
export const pinOf = (ca: string): string => hashOf(ca).slice(0, 32);

const withChecksum = (beginning: string): string => beginning + hashOf(beginning).slice(0, checkCharacters);

/** Creates a token. Its prefix and its checksum let scanners for leaked secrets recognise it. */
export function newToken(): string {
  const random = Array.from({ length: randomCharacters }, () => alphabet[randomInt(alphabet.length)]);
  return withChecksum(tokenPrefix + random.join(''));
}

export function hasChecksum(token: string): boolean {
  return token === withChecksum(token.slice(0, tokenPrefix.length + randomCharacters));
}

/**
 * Derives the admin token with HKDF-SHA-256 (RFC 5869), so that the cluster secret itself is never sent to a client port. The
 * derivation must never change, because the command line and the members can run different releases.
 */
export function adminTokenOf(clusterSecret: string): string {
  return Buffer.from(hkdfSync('sha256', clusterSecret, '', 'manifest admin token v1', 32)).toString('base64url');
}
