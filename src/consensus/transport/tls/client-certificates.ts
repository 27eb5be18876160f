import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { isIP } from 'node:net';
import { deriveKey, issue, keyIdentifier, type Signer } from './certificates.ts';

/**
 * Derives the CA of the client ports. Its key differs from the peer CA's, so neither kind of certificate is valid on
 * the other port.
 */
function authorityOf(secret: string) {
  const authorityKey = deriveKey(secret, '', 'manifest client authority v1');
  const publicKey = createPublicKey(authorityKey);
  // The name is unique for each key, because a client finds a CA by name and may trust several clusters or secrets.
  return { authorityKey, publicKey, authorityName: `Manifest CA ${keyIdentifier(publicKey).toString('hex', 0, 8)}` };
}

/**
 * Returns the CA certificates that clients must trust, in PEM: one for each secret.
 * @param signReproducibly makes the same secrets always give the same text, so that configuration tools see no change
 */
export function clientAuthorities(secrets: readonly string[], signReproducibly?: Signer): string {
  const authorities = secrets.map(authorityOf);
  return authorities
    .map((each) => issue({ ...each, subject: each.authorityName, isAuthority: true, signReproducibly }))
    .join('');
}

/**
 * Issues the certificate and key for the client ports, in PEM.
 * @param names host names and IP addresses. Invalid names are omitted.
 */
export function issueClientPortCertificate(secret: string, names: readonly string[]): { cert: string; key: string } {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const isHost = (name: string) => /^[\w.-]+$/.test(name) || (isIP(name) === 6 && !name.includes('%'));
  const hosts = [...new Set(names.filter(isHost))];
  return {
    cert: issue({ ...authorityOf(secret), publicKey, subject: 'Manifest member', isAuthority: false, hosts }),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  };
}
