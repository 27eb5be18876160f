/** The rule that turns the evidence on a service in one environment into its state. */

import type { VerdictState } from '../../model/verdict.ts';
import type { Capacity } from './capacity.ts';
import type { Tally } from './tally.ts';

/** The best that the copies from peer regions show, and the nearest region that shows it. */
export interface Abroad {
  readonly state: 'up' | 'unknown' | 'down';
  readonly region: string;
}

export interface Evidence {
  readonly tally: Readonly<Tally>;
  readonly capacity: Capacity;
  readonly isUnserved: boolean;
  readonly isBelowMinimum: boolean;
  readonly hasOverdueRestart: boolean;
  /** True if the environment has no instance left, and its callers reach serving instances without an environment. */
  readonly fallsBack: boolean;
  /** The ids of the instances that stop again and again. */
  readonly flapping: ReadonlySet<string>;
  readonly abroad: Abroad | undefined;
  readonly isNeeded: boolean;
}

export function stateOf(evidence: Evidence): { readonly state: VerdictState; readonly region?: string | undefined } {
  const { tally, capacity, flapping, abroad, isNeeded } = evidence;
  if (tally.serving > 0 || evidence.fallsBack) {
    // A flapping instance does not count as lacking, or the state would change with each of its restarts.
    if (capacity.lacking.some((id) => !flapping.has(id))) return { state: 'degraded' };
    if (tally.serving * 2 < capacity.before) return { state: 'degraded' };
    if (flapping.size > 0) return { state: 'flapping' };
    if (evidence.isUnserved) return { state: 'unserved' };
    if (evidence.isBelowMinimum) return { state: 'below_minimum' };
    return { state: evidence.hasOverdueRestart ? 'restart_overdue' : 'up' };
  }
  // Clients prefer a local instance that is unknown to any copy, so a peer region does not help beside one.
  const region = abroad?.state === 'up' && (tally.unknown === 0 || tally.draining > 0) ? abroad.region : undefined;
  if (capacity.unhealthy.length + capacity.removed.length > 0)
    return region ? { state: 'failed_over', region } : { state: 'down' };
  // Instances that are not ready have not failed, but a drain beside them must not hide that they took the place of others.
  if (tally.unhealthy.length > 0 && capacity.before > 0 && !region) return { state: 'down' };
  if (tally.draining > 0) return { state: 'draining', region };
  if (tally.unknown > 0) return { state: 'unknown' };
  if (flapping.size > 0) return { state: 'flapping' };
  if (region) return { state: 'remote', region };
  // These instances have not failed, but none of them has become ready, and no other instance serves.
  if (tally.unhealthy.length > 0) return { state: 'down' };
  if (!isNeeded) return { state: 'stopped' };
  return abroad ? { state: abroad.state, region: abroad.region } : { state: 'missing' };
}
