/** How long a heartbeat may take, and how soon the next one matters. Both follow from the times of its lease. */

import type { Ttl } from '../../replicated/records.ts';

const maxHarmlessDelayMs = 2_000;
const maxFreshMs = 5_000;

/** A lease with less slack cannot spare the time that the pace of heartbeats takes. */
const minPacedSlackMs = 3_000;

/** Returns how late a heartbeat can be before its instance becomes unhealthy. */
export function slackMs({ heartbeat_interval, unhealthy_after }: Ttl): number {
  return 1_000 * (unhealthy_after - heartbeat_interval);
}

/** Returns how long the commit of a heartbeat may take before it counts as overload. A distant member always needs some time. */
export function harmlessDelayMs(ttl: Ttl): number {
  return Math.min(slackMs(ttl) / 3, maxHarmlessDelayMs);
}

/**
 * Returns whether a heartbeat may wait for others to share its log entry. A late heartbeat does not wait. So the waits
 * of a program that renews one lease after another cannot add up to more than about a quarter of the slack.
 * @param ageMs the time since the last renewal of the lease
 */
export function mayWaitForPace(ttl: Ttl, ageMs: number): boolean {
  return slackMs(ttl) >= minPacedSlackMs && ageMs < 1_000 * ttl.heartbeat_interval + slackMs(ttl) / 4;
}

/** Returns for how long after a renewal another heartbeat is far too early, so that the lease clock does not wait for it. */
export function freshMs(ttl: Ttl): number {
  return Math.min((1_000 * ttl.heartbeat_interval) / 2, slackMs(ttl) / 4, maxFreshMs);
}
