import { createHash, hkdfSync, timingSafeEqual } from 'node:crypto';
import { isLoopback } from '../base/loopback.ts';
import { RegistryError } from '../model/errors.ts';

const digest = (text: string) => createHash('sha256').update(text).digest();

/** The token of an `Authorization: Bearer TOKEN` header; `null` without one. */
export function bearerToken(header: string | undefined): string | null {
  return /^Bearer +(\S+)$/i.exec(header ?? '')?.[1] ?? null;
}

/** @param heartbeatFrom the client that sent the header with a heartbeat; absent for other writes */
export type WriteGuard = (header: string | undefined, heartbeatFrom?: string) => void;

/** Checks the token of writes. Compares digests, so that the duration reveals neither length nor prefix. */
export function writeGuard(
  expectedToken: string | readonly string[] | null,
  heartbeatRejected?: (client: string) => void,
): WriteGuard {
  if (expectedToken === null) return () => {};
  const expected = [expectedToken].flat().map(digest);
  return (header, heartbeatFrom) => {
    const token = bearerToken(header);
    if (token !== null && expected.some((valid) => timingSafeEqual(digest(token), valid))) return;
    if (heartbeatFrom !== undefined) heartbeatRejected?.(heartbeatFrom);
    throw new RegistryError(
      'unauthorized',
      token === null ? 'Writes require a token. Send the header "Authorization: Bearer TOKEN".' : 'The token is wrong.',
    );
  };
}

/**
 * For operators. Derived with HKDF-SHA-256 (RFC 5869), so that the cluster secret itself is never sent to a client port. The
 * derivation must never change: the command line and the members of two releases have to agree on it.
 */
export function adminTokenOf(clusterSecret: string): string {
  return Buffer.from(hkdfSync('sha256', clusterSecret, '', 'manifest admin token v1', 32)).toString('base64url');
}

/**
 * @param clusterSecrets `null`: operators are the processes on the machine of the member that may write. Others would get the
 *   token for writes with an invitation
 */
export function adminGuard(
  clusterSecrets: readonly string[] | null,
  checkWrite: WriteGuard,
): (authorization: string | undefined, address?: string, ownAddress?: string) => void {
  const expected = clusterSecrets?.map((secret) => digest(adminTokenOf(secret)));
  // A connection that was closed has no address.
  return (authorization, address = '', ownAddress) => {
    if (!expected) {
      if (address !== ownAddress && !isLoopback(address.replace(/^::ffff:/i, ''))) {
        throw new RegistryError(
          'forbidden',
          'Without a cluster secret, this request is only allowed from the machine of the member.',
        );
      }
      checkWrite(authorization);
      return;
    }
    const token = bearerToken(authorization);
    if (expected.some((each) => timingSafeEqual(each, digest(token ?? '')))) return;
    throw new RegistryError(
      'unauthorized',
      token
        ? 'The admin token is wrong. "chora-manifest" derives it from the cluster secret, and "member token" prints it. Name the file with the secret of the members: --cluster-secret-file.'
        : 'This request requires the admin token, which "chora-manifest" derives from the cluster secret, and "member token" prints. Name the file with the secret: --cluster-secret-file.',
      { details: { required: 'admin_token' } },
    );
  };
}
