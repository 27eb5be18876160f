/** The rule that turns the evidence on a service in one environment into its state. */

import type { VerdictState } from '../../../shared/model/verdict.ts';
import type { Shortage } from './shortage.ts';
import type { Tally } from './tally.ts';

/** The best that the copies from peer regions show, and the nearest region that shows it. */
export interface Abroad {
  readonly state: 'up' | 'unknown' | 'down';
  readonly region: string;
  readonly isOnlyPresumed: boolean;
}

export interface Evidence {
  readonly tally: Readonly<Tally>;
  readonly shortage: Pick<Shortage, 'alarming' | 'failures' | 'spare' | 'loopFailures'>;
  readonly isUnserved: boolean;
  readonly isBelowMinimum: boolean;
  readonly hasOverdueRestart: boolean;
  readonly hasFailingCalls: boolean;
  /** True if the environment has no instance left, and its callers reach serving instances that are shared. */
  readonly fallsBack: boolean;
  /** True if its callers reach serving instances, and none of those has been observed since the registry restarted. */
  readonly isOnlyPresumed: boolean;
  /** True if a preview has lost its last instance, and keeps the name. A preview has no roster that would show the loss. */
  readonly isLostPreview: boolean;
  readonly abroad: Abroad | undefined;
  readonly isNeeded: boolean;
}

export function stateOf(evidence: Evidence): { readonly state: VerdictState; readonly region?: string | undefined } {
  const { tally, shortage, abroad, isNeeded } = evidence;
  if (tally.serving > 0 || evidence.fallsBack) return { state: stateWhileServing(evidence) };
  // Clients prefer a local instance that is unknown to any copy, so a peer region does not help beside one.
  const region = abroad?.state === 'up' && (tally.unknown === 0 || tally.draining > 0) ? abroad.region : undefined;
  if (shortage.failures.length + shortage.spare.length > 0)
    return region ? { state: 'failed_over', region } : { state: 'down' };
  // Instances that are not ready have not failed, but a drain beside them must not hide that they took the place of others.
  // A start without a result must not hide that either, or each restart in a broken release would interrupt the alert.
  const isCertain = tally.unknown === 0 || (tally.unhealthy.length > 0 && tally.unknown === tally.unchecked.size);
  if (shortage.alarming.length > 0 && isCertain && !region) return { state: 'down' };
  if (tally.draining > 0) return { state: 'draining', region };
  if (tally.unknown > 0) return { state: 'unknown' };
  if (shortage.loopFailures.length > 0) return { state: 'flapping' };
  if (region) return { state: stateWhileRemote(evidence), region };
  if (tally.unhealthy.length > 0 || evidence.isBelowMinimum || evidence.isLostPreview) return { state: 'down' };
  // A caller that is cut off need not be registered.
  if (!isNeeded) return { state: evidence.hasFailingCalls ? 'failing_calls' : 'stopped' };
  return abroad ? { state: abroad.state, region: abroad.region } : { state: 'missing' };
}

function stateWhileRemote({ isBelowMinimum, abroad }: Evidence): VerdictState {
  if (isBelowMinimum) return 'failed_over';
  return abroad?.isOnlyPresumed ? 'presumed' : 'remote';
}

function stateWhileServing({ shortage: { alarming, loopFailures }, ...evidence }: Evidence): VerdictState {
  // A flapping instance does not count as lacking, or the state would change with each of its restarts.
  if (alarming.some(({ of }) => !loopFailures.some(({ id }) => id === of.id))) return 'degraded';
  if (loopFailures.length > 0) return 'flapping';
  if (evidence.isUnserved) return 'unserved';
  if (evidence.isBelowMinimum) return 'below_minimum';
  if (evidence.hasFailingCalls && !evidence.hasOverdueRestart) return 'failing_calls';
  if (evidence.hasOverdueRestart) return 'restart_overdue';
  return evidence.isOnlyPresumed ? 'presumed' : 'up';
}

/** Returns the evidence after a person has stated that as many instances are expected as serve now. */
export function settled(evidence: Evidence): Evidence {
  const { tally, isBelowMinimum } = evidence;
  const shortage = { alarming: [], failures: [], spare: tally.unhealthy, loopFailures: [] };
  return { ...evidence, shortage, isBelowMinimum: isBelowMinimum && tally.serving + tally.minUp > 0 };
}
