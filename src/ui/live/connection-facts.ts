/** Derives what the pages show about their connection from the status of the cluster, or from the error in its place. */

import { isForeign } from '../../client/calls/call-errors.ts';
import type { RegistryCalls } from '../../client/calls/registry-calls.ts';
import { has } from '../../shared/model/advice/findings.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

/**
 * Returns the address of a working member, preferably the member that served the page. The status must be checked
 * too, because the client notices a failed member only when it uses that member.
 */
export function respondingUrl(
  { members, leader }: ClusterStatus,
  working: RegistryCalls['workingMembers'],
): string | null {
  // A member that is cut off from the leader can be reachable and still refuse commands, so it does not count.
  const serving = members.filter(
    ({ reachable, role }) => reachable && (leader === null || role === 'leader' || role === 'follower'),
  );
  const responding = working.filter(({ node }) => serving.some(({ id }) => id === (node ?? id)));
  return (responding.find(({ isGiven }) => isGiven) ?? responding[0])?.address ?? null;
}

/**
 * Estimates how far the leader's clock is ahead of this computer's. Records carry the leader's times, and its clock
 * can differ from the clocks of this computer and of the other members.
 * @param before the previous estimate
 * @param longestDelayMs how long the response may have been under way
 */
export function clockAheadMs({ at, leader }: ClusterStatus, before: number, longestDelayMs: number): number {
  if (leader === null && before !== 0) return before;
  const aheadMs = Date.parse(at) - Date.now();
  // A delayed response makes the leader's clock seem to be behind. Ignore small decreases, so that the ages on the
  // page do not jitter.
  const hasChanged = aheadMs > before || before - aheadMs > longestDelayMs;
  return hasChanged ? aheadMs : before;
}

/** A member without a leader can have no data to show, unless it says that it answers from its disk. */
export function mayLackData({ leader, findings = [] }: ClusterStatus): boolean {
  return leader === null && !has(findings, 'serving-from-disk');
}

/**
 * Tests whether a proxy responded in place of a member, probably to ask for a login. A 404 does not count, because it
 * only means that the proxy found no member.
 */
export function isFromLogin(error: unknown): boolean {
  return error instanceof RegistryError && isForeign(error) && error.details?.status !== 404;
}
