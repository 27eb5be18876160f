/**
 * The options of a first member name no other member. If it loses its disk, only the other members can keep it from founding
 * an empty cluster, and they can reach it only while it still has the cluster secret.
 */

import { resolve } from 'node:path';
import { isLoopback } from '../../shared/base/loopback.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { MemberOptions } from '../config/member-options.ts';
import { anonymousOf, schemeOf, tlsOf } from '../config/security.ts';

/** A cluster with a new secret has another CA, and knows no token but the shared one. */
function clientsRefuseNewCluster(options: MemberOptions): boolean {
  const verifyCa = tlsOf(options) === 'auto' && schemeOf(options) === 'https';
  return verifyCa || (anonymousOf(options) === 'none' && options.authTokens === null);
}

/** @throws RegistryError if the member could lose its secret with its disk, and then serve an empty registry unnoticed */
export function refuseLosableSecret(options: MemberOptions): void {
  const { peers, peerHost, keepsSecretWithData, clusterSecrets, dataDir } = options;
  if (peers.size > 1 || isLoopback(peerHost) || !keepsSecretWithData || clientsRefuseNewCluster(options)) return;
  const step =
    clusterSecrets === null
      ? 'Create one with "chora-manifest secret --file FILE"'
      : 'Move the file of the secret to another disk or directory';
  throw new RegistryError(
    'validation_error',
    `Before this member invites others, it needs a cluster secret outside its data directory ${resolve(dataDir)}. ` +
      'Otherwise it would begin an empty cluster beside the real one if it lost that directory. ' +
      `${step}, restart this member with --cluster-secret-file FILE, and repeat this command with that option.`,
  );
}
