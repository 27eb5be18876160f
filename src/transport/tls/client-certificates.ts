import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { isIP } from 'node:net';
import { deriveKey, issue, keyIdentifier } from './certificates.ts';

/** Another key than that of the peer ports, so neither kind of certificate is valid on the other port. */
function authorityOf(secret: string) {
  const authorityKey = deriveKey(secret, '', 'manifest client authority v1');
  const publicKey = createPublicKey(authorityKey);
  // A client can trust several clusters, or both secrets of one, and finds a CA by its name.
  return { authorityKey, publicKey, authorityName: `Manifest CA ${keyIdentifier(publicKey).toString('hex', 0, 8)}` };
}

/** What clients have to trust, in PEM: one CA for each secret. */
export function clientAuthorities(secrets: readonly string[]): string {
  const authorities = secrets.map(authorityOf);
  return authorities.map((each) => issue({ ...each, subject: each.authorityName, isAuthority: true })).join('');
}

/** In PEM. @param names host names and IP addresses; others are omitted */
export function issueClientPortCertificate(secret: string, names: readonly string[]): { cert: string; key: string } {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const isHost = (name: string) => /^[\w.-]+$/.test(name) || (isIP(name) === 6 && !name.includes('%'));
  const hosts = [...new Set(names.filter(isHost))];
  return {
    cert: issue({ ...authorityOf(secret), publicKey, subject: 'Manifest member', isAuthority: false, hosts }),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  };
}
