import { adminTokenOf } from '../../server/api/access/secrets.ts';
import type { MemberOptions } from '../../server/config/options.ts';
import { readClusterSecretFile, secretFileIn } from '../../server/config/secret-files.ts';
import { anonymousOf, schemeOf } from '../../server/config/security.ts';
import { authoritiesWith } from '../options/authorities.ts';
import type { PlannedMember } from './dev-plan.ts';

/**
 * Adds the CA and the admin token to the plan if the members require TLS or a token. The cluster secret must already exist.
 * @param shared the options that all members get from the environment
 */
export function withAccess(
  plan: readonly PlannedMember[],
  shared: MemberOptions,
  directory: string,
): readonly PlannedMember[] {
  const scheme = schemeOf(shared);
  if (scheme === 'http' && anonymousOf(shared) !== 'none') return plan;
  const secretFile = secretFileIn(directory);
  const secrets = readClusterSecretFile(secretFile);
  const access = { scheme, ca: authoritiesWith(secrets), adminToken: adminTokenOf(secrets[0] ?? ''), secretFile };
  return plan.map((member) => ({ ...member, access }));
}
