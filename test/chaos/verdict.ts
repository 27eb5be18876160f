/**
 * `npm run chaos` starts real members, which talk to each other through TCP proxies. The members are killed, paused,
 * partitioned and replaced, and get full disks, damaged files and wrong clocks. Meanwhile, clients of every kind write,
 * read, watch and send heartbeats. The run fails in any of these cases:
 * - The recorded operations are not linearizable.
 * - An acknowledged write is missing.
 * - An instance expires although it sent heartbeats.
 * - A watch misses a change.
 * - Two clients hold a lock at the same time.
 * - A lock's new holder gets no higher fencing token than the previous holder.
 * - A lock stays blocked after all faults have ended.
 * - The members end with different states.
 * - A requested fault never happened, although the run had no time limit.
 */
import { type CheckResult, checkHistory } from '../linearizability/checker.ts';
import { registryModel, type SpontaneousChanges } from '../linearizability/models/registry.ts';
import type { RegistryInput, RegistryOutput } from '../linearizability/models/registry-operations.ts';
import { describeResult } from '../linearizability/timeline.ts';
import type { Fault } from './fault.ts';
import type { LeaseCounts } from './leases.ts';
import type { StepReport } from './step.ts';
import type { Traffic, TrafficCounts } from './traffic.ts';

/** Less than this a step means that nothing could have gone wrong: such a run shows nothing. */
const minPerStep = { acknowledgedWrites: 20, reads: 10, renewals: 10, looks: 5 };

/** A run fails if the history checker leaves more than this share of all instances undecided. */
const undecidedShareMax = 0.01;

/** Leases that clients share outlast the longest run, and so do tombstones the use of an instance. */
export function changesIn(faults: readonly Fault[]): SpontaneousChanges {
  return {
    removal: false,
    unhealthy: false,
    coldStart: faults.some(({ mayColdStart }) => mayColdStart),
    forgetting: false,
  };
}

export type HistoryResult = CheckResult<RegistryInput, RegistryOutput>;

/** Checks the clients' history, and puts down what is wrong with it. */
export function checkTraffic(traffic: Traffic, changes: SpontaneousChanges): HistoryResult {
  const model = registryModel(changes);
  const checkResult = checkHistory(traffic.recorder.history(), model);
  const undecided = checkResult.undecidedKeys.length;
  if (checkResult.verdict === 'not-linearizable' || undecided > undecidedShareMax * checkResult.keys) {
    traffic.violation(describeResult(checkResult, model));
  }
  return checkResult;
}

/** @returns why the run shows nothing, though nothing went wrong in it; empty when it does show something */
export function thinness(
  steps: readonly StepReport[],
  expected: readonly Fault[],
  counts: TrafficCounts,
  leases: LeaseCounts,
  certainKeys: number,
): string[] {
  const happened = new Set(steps.flatMap(({ faults }) => faults));
  const had = { ...counts, ...leases };
  const reasons = expected.filter(({ name }) => !happened.has(name)).map(({ name }) => `${name} never happened`);
  for (const [what, least] of Object.entries(minPerStep)) {
    const found = had[what as keyof typeof minPerStep];
    if (found < least * steps.length) reasons.push(`too thin: ${found} ${what} in ${steps.length} steps`);
  }
  if (steps.length === 0) reasons.push('no fault was brought about');
  if (certainKeys < steps.length) reasons.push(`too thin: only of ${certainKeys} instances the end was certain`);
  return reasons;
}
