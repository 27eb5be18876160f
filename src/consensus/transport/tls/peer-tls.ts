import { createSecureContext, type PeerCertificate, type SecureContextOptions, type TLSSocket } from 'node:tls';
import type { NodeId } from '../../raft/types.ts';
import { issuePeerCertificates } from './peer-certificates.ts';
import { ServerNames } from './server-names.ts';

/** The TLS settings of one member, as a server and as a client. Where they are `null`, peers use plaintext. */
export type PeerTls = SecureContextOptions & {
  readonly minVersion: 'TLSv1.3';
  readonly serverNames: ServerNames;
  /** The certificate and its CA, for a new member that has only the hash of the CA. */
  readonly chain: string;
  /** The member that this member has replaced, possibly at the same address. */
  readonly replaces?: NodeId | undefined;
};

/** @param secrets the cluster secrets; `null` for plaintext */
export function peerTls(
  secrets: readonly string[] | null,
  clusterId: string,
  nodeId: NodeId,
  replaces?: NodeId,
): PeerTls | null {
  if (secrets === null) return null;
  const { certificate, privateKey, authorities } = issuePeerCertificates(secrets, clusterId, nodeId);
  return {
    cert: certificate,
    chain: `${certificate}${authorities[0]}`,
    replaces,
    key: privateKey,
    ca: [...authorities],
    minVersion: 'TLSv1.3',
    serverNames: new ServerNames(secrets, clusterId, nodeId),
  };
}

/** Options of `tls.connect` for connections to `peer`, whose certificate must carry exactly this name. */
export function clientOptions(tls: PeerTls, peer: NodeId) {
  return {
    secureContext: createSecureContext(tls),
    ALPNProtocols: ['h2'],
    /** This is a getter, because each handshake needs a new server name. */
    get servername() {
      return tls.serverNames.create(peer);
    },
    checkServerIdentity: (_host: string, { subject }: PeerCertificate) =>
      subject.CN === peer
        ? undefined
        : new PeerNameError(`${subject.CN} answers at the address of ${peer}: check the peers`),
  };
}

class PeerNameError extends Error {
  override readonly name = 'PeerNameError';
}

export const notTls =
  'it does not use TLS: start it with the cluster secret, and check that peers has peer ports, not client ports';

/**
 * The message for a refused server name. It lists several causes, because the proof in the name covers the secret, the
 * cluster id and the receiver's name.
 */
export const otherSecret =
  'it has another cluster-secret, cluster-id or node-id, or an address in peers is wrong or belongs to a replaced member';

/** Maps the error code of a failed handshake to an explanation of what the other side did. */
const causes: ReadonlyMap<string, string> = new Map([
  // The server reports the first code when it has no certificate for the requested name, and its client the second.
  ['ERR_SSL_NO_SUITABLE_SIGNATURE_ALGORITHM', otherSecret],
  ['ERR_SSL_SSLV3_ALERT_HANDSHAKE_FAILURE', otherSecret],
  // OpenSSL 3.2 and later use this code in place of the previous one.
  ['ERR_SSL_SSL/TLS_ALERT_HANDSHAKE_FAILURE', otherSecret],
  ['ERR_SSL_WRONG_VERSION_NUMBER', notTls],
  ['ERR_SSL_UNSUPPORTED_PROTOCOL', 'it does not support TLS 1.3'],
]);

/**
 * Explains a failed handshake. The texts come from a small set, so that repeats can be suppressed in the log.
 * @returns `null` if the connection broke without a TLS error
 */
export function explainHandshakeFailure(error: Error, { authorizationError }: TLSSocket): string | null {
  if (error instanceof PeerNameError) return error.message;
  // Despite its type, `authorizationError` holds an error code, or `null` before the certificate is verified.
  if (authorizationError) return otherSecret;
  const { code = '' } = error as NodeJS.ErrnoException;
  return causes.get(code) ?? (code.startsWith('ERR_SSL_') ? `the TLS handshake failed: ${code}` : null);
}
