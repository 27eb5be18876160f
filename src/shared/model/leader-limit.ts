/**
 * DNS and xDS cannot tell their clients how old a response is. So a member that has lost the cluster's leader names the
 * leader of a service only until the other members could have elected a successor.
 */

import { RegistryError } from '../replicated/errors.ts';
import type { Instance } from '../replicated/machine.ts';

/** A member confirms its state only once a second, so a shorter limit would refuse names in a healthy cluster. */
const minLimitMs = 4_000;

export const noLimitMs = Number.POSITIVE_INFINITY;

/**
 * Returns the greatest age of a state from which a name with the label `leader` may return this instance. A plain candidate
 * has no limit, because it goes on working through an outage of the registry.
 */
export function leaderLimitMsOf({ leaderToken, registration }: Instance): number {
  if (leaderToken === undefined || !registration.confirms_handover) return noLimitMs;
  return Math.max(minLimitMs, registration.ttl.unhealthy_after * 1_000);
}

/** Returns the lowest limit among the results of a name. */
export function lowestLimitMs(results: readonly { readonly leaderLimitMs: number }[]): number {
  return results.reduce((lowest, { leaderLimitMs }) => Math.min(lowest, leaderLimitMs), noLimitMs);
}

export function outdatedLeaderError(): RegistryError {
  const message =
    'This member has lost contact with the cluster, so the leader of the service may have changed. Ask another member.';
  return new RegistryError('service_unavailable', message, { retryAfterSeconds: 1 });
}
