/** How the reports describe a drained instance, and when its restart is overdue. */

import { defaultDueMs } from '../../replicated/drains/runs.ts';
import type { Instance } from '../../replicated/machine.ts';
import { holdersOf, type StoredMaintenance } from '../../replicated/maintenance.ts';
import { instanceLabel } from '../../replicated/nodes/instance-names.ts';
import type { DrainedInstance } from '../verdict.ts';

/** A report lists at most this many drained instances. */
export const maxDrained = 10;

export type Drained = Pick<Instance, 'registration' | 'maintenance'>;

export function isRestart(drain: StoredMaintenance | undefined): boolean {
  return holdersOf(drain).some((holder) => holder === 'restart' || holder === 'node-restart');
}

export function isRestartOverdue(drain: StoredMaintenance | undefined, nowMs: number): boolean {
  return holdersOf(drain).some((holder) => {
    if (holder !== 'restart' && holder !== 'node-restart') return false;
    const run = holder === 'restart' ? drain?.run : drain?.nodeRun;
    return (run?.dueAtMs ?? (drain?.drainedAtMs ?? nowMs) + defaultDueMs) <= nowMs;
  });
}

/** Restarts come first, and then the oldest drain, so that a short list never omits all overdue restarts. */
export function isListedBefore(one: Drained, other: Drained): boolean {
  const difference =
    Number(isRestart(other.maintenance)) - Number(isRestart(one.maintenance)) ||
    (one.maintenance?.drainedAtMs ?? 0) - (other.maintenance?.drainedAtMs ?? 0);
  const keyOf = ({ registration: { name, id } }: Drained): string => `${name} ${id}`;
  return difference === 0 ? keyOf(one) < keyOf(other) : difference < 0;
}

export function drainedInstanceOf({ registration, maintenance }: Drained, nowMs: number): DrainedInstance {
  const { environment } = registration.metadata;
  const reason = maintenance?.reason || maintenance?.note;
  return {
    service: registration.name,
    id: registration.id,
    label: instanceLabel(registration),
    ...(environment && { environment }),
    ...(maintenance?.drainedAtMs !== undefined && { since: new Date(maintenance.drainedAtMs).toISOString() }),
    ...(reason && { reason }),
    restart: isRestart(maintenance),
    overdue: isRestartOverdue(maintenance, nowMs),
  };
}
