/** How long an instance must stay up to prove that its restart has worked. */

import type { Check } from '../checks/checks.ts';
import type { Registration } from '../records.ts';

type Paced = Pick<Check, 'type' | 'interval' | 'timeout' | 'failures_before_critical'>;

type Observed = Pick<Registration, 'source' | 'ttl'> & { readonly checks?: readonly Paced[] | undefined };

/** The time in which a second member confirms a failed probe, and the result reaches the registry. */
const reportingMs = 2_000;

/** Returns how long a check can keep passing after its target has failed, or keep the initial status of its definition. */
function blindMsOf({ type, interval, timeout, failures_before_critical = 1 }: Paced): number {
  if (type === 'ttl') return 0;
  return (failures_before_critical * Math.max(interval, timeout) + timeout) * 1_000 + reportingMs;
}

/**
 * Returns how long an instance must stay `up` before its checks or its source would have reported a failure. The state
 * machine uses this time after a reboot, so a change needs a feature level.
 */
export function holdMsOf({ checks = [], source, ttl }: Observed): number {
  return Math.max(source ? ttl.unhealthy_after * 1_000 : 0, ...checks.map(blindMsOf));
}

/** An agent that resumes runs its overdue probes at once, so a rare check does not need its whole interval again. */
const maxResumedHoldMs = 60_000;

/** Returns how much of a time from `holdMsOf` must follow a silence of the instance's observer. */
export function resumedHoldMsOf(holdMs: number): number {
  return Math.min(holdMs, maxResumedHoldMs);
}

/** Two punctual signs of life can seem this much further apart to their receiver. */
const jitterMs = 1_000;

/** Returns whether an observer that gives a sign of life once in each interval has missed one. */
export function isSilentFor(gapMs: number, intervalMs: number): boolean {
  return gapMs > intervalMs + reportingMs;
}

/** Returns for how much of the time since the previous sign of life a new sign vouches. */
export function vouchedMsOf(gapMs: number, intervalMs: number): number {
  return gapMs > intervalMs + jitterMs ? intervalMs : gapMs;
}
