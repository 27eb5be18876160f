import type { LockService } from '../../../shared/model/locks/lock-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { ClaimRecord, LockRecord } from '../../../shared/replicated/locks/locks.ts';
import { nameIn } from '../access/grants.ts';
import type { Permissions, Services } from '../operation-context.ts';
import { stopping } from '../stopping.ts';

export function requireLocks({ locks }: Services): LockService {
  if (locks) return locks;
  throw new RegistryError('not_found', 'This process serves no locks. Send the request to a member.');
}

/** Returns the target of a revocation for the audit, such as `report in staging`. */
export function lockNamedIn(input: unknown, revoked: LockRecord | undefined): string | undefined {
  return revoked?.environment ? `${revoked.name} in ${revoked.environment}` : nameIn(input);
}

/**
 * Waits for a change of a claim. If the server stops meanwhile, the call fails, so that the client continues to wait at
 * another member. A caller whose token has ended gets that error instead of the claim.
 */
export async function awaitClaim(
  services: Services,
  request: unknown,
  options: ServedOptions,
  caller: Permissions,
): Promise<ClaimRecord> {
  const [outcome] = await Promise.allSettled([requireLocks(services).awaitClaim(request, options)]);
  caller.requireValidToken();
  if (options.signal?.aborted) throw stopping();
  if (outcome.status === 'rejected') throw outcome.reason;
  return outcome.value;
}
