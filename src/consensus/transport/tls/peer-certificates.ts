import { createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { deriveKey, issue } from './certificates.ts';

/** What one member needs for mutual TLS with its peers, in PEM. */
export interface PeerCertificates {
  /** The member's certificate, issued by the first secret's CA. The subject's common name is the member's name. */
  readonly certificate: string;
  readonly privateKey: string;
  /** One CA certificate for each secret. */
  readonly authorities: readonly string[];
}

/**
 * Every member derives the same CA key from the cluster secret and issues its own certificate at each start. So there
 * are no certificate files to distribute or renew. See `docs/security.md`.
 *
 * @param secrets the cluster secrets. The first issues the certificate, and all are trusted, so that a secret can be
 *   replaced without downtime
 */
export function issuePeerCertificates(secrets: readonly string[], clusterId: string, nodeId: string): PeerCertificates {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const authorityKeys = secrets.map((secret) => deriveAuthorityKey(secret, clusterId));
  const [authorityKey = privateKey] = authorityKeys;
  return {
    certificate: issue({ subject: nodeId, authorityName, publicKey, authorityKey, isAuthority: false }),
    privateKey: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
    authorities: authorityKeys.map((key) =>
      issue({
        subject: authorityName,
        authorityName,
        publicKey: createPublicKey(key),
        authorityKey: key,
        isAuthority: true,
      }),
    ),
  };
}

/** The CA's name contains spaces, so it cannot collide with a member's name. */
const authorityName = 'manifest peer authority';

export function deriveAuthorityKey(secret: string, clusterId: string): KeyObject {
  return deriveKey(secret, clusterId, 'manifest peer authority v1');
}
