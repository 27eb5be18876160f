/** An instance that has just failed or left may serve again at any moment, so its absence gives no turn. */

import type { Shortfall } from './guard.ts';
import { shortFailureMs } from './runs.ts';

/** This many removals with only short lives between them are a crash loop. */
const removalsOfLoop = 3;

/** Returns the refusal for a failed or removed instance that may still recover, and that its service cannot spare. */
export function shortFailureOf(id: string, failedMs: number, count: Shortfall, wallMs: number): Shortfall | null {
  if (failedMs >= shortFailureMs || count.counting_total >= count.min_up) return null;
  const failing = { id, since: new Date(wallMs - failedMs).toISOString() };
  return { ...count, impossible: false, failing, retry_in: Math.ceil((shortFailureMs - failedMs) / 1_000) };
}

/**
 * Returns the removal with which a crash loop began, if the process is in one. The state machine uses this rule, so a
 * change needs a feature level.
 * @param removals the removals of one process, with the newest first
 */
export function startOfCrashLoop<Removal>(
  removals: readonly Removal[],
  lifeMsOf: (removal: Removal) => number,
): Removal | undefined {
  const lasting = removals.findIndex((each) => lifeMsOf(each) >= shortFailureMs);
  const loop = lasting < 0 ? removals : removals.slice(0, lasting + 1);
  return loop.slice(removalsOfLoop - 1).at(-1);
}
