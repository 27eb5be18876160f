/** The rule that turns the evidence on a service in one environment into its state. */

import type { VerdictState } from '../../model/verdict.ts';
import type { Tally } from './tally.ts';

/** The best that the copies from peer regions show, and the nearest region that shows it. */
export interface Abroad {
  readonly state: 'up' | 'unknown' | 'down';
  readonly region: string;
}

export interface Evidence {
  readonly tally: Readonly<Tally>;
  /** The ids of the instances that are unhealthy, or were lost and not replaced. Instances that start are omitted. */
  readonly failed: readonly string[];
  /** The ids of the instances that stop again and again. */
  readonly flapping: ReadonlySet<string>;
  readonly abroad: Abroad | undefined;
  readonly isNeeded: boolean;
}

export function stateOf(evidence: Evidence): { readonly state: VerdictState; readonly region?: string | undefined } {
  const { tally, failed, flapping, abroad, isNeeded } = evidence;
  if (tally.serving > 0) {
    // Clients that are set to production do not use instances without an environment while any instance names production.
    const servesOnlyUnnamed = tally.isNamed && tally.named.serving === 0;
    if (servesOnlyUnnamed && tally.named.draining > 0) return { state: 'draining' };
    // A flapping instance does not count as failed, or the state would change with each of its restarts.
    if (failed.some((id) => !flapping.has(id))) return { state: 'degraded' };
    if (flapping.size > 0) return { state: 'flapping' };
    if (tally.unserved || servesOnlyUnnamed) return { state: 'unserved' };
    return { state: tally.serving < tally.minUp ? 'below_minimum' : 'up' };
  }
  const region = abroad?.state === 'up' ? abroad.region : undefined;
  if (tally.draining > 0) return { state: 'draining', region };
  // Clients prefer a local instance that is unknown to any copy, so a peer region does not help here.
  if (tally.unknown > 0) return { state: 'unknown' };
  if (failed.length > 0) return region ? { state: 'failed_over', region } : { state: 'down' };
  if (flapping.size > 0) return { state: 'flapping' };
  if (region) return { state: 'remote', region };
  // These instances have not failed, but none of them has become ready, and no other instance serves.
  if (tally.unhealthy.length > 0) return { state: 'down' };
  if (!isNeeded) return { state: 'stopped' };
  return abroad ? { state: abroad.state, region: abroad.region } : { state: 'missing' };
}
