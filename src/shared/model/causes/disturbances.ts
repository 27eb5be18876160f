/** Classifies the registry's own events for the reports. */

import { type ClusterEvent, type ClusterEventType, latestSilenceIn } from '../../replicated/causes/cluster-events.ts';

/** Returns whether an event can change a verdict, although it takes no revision. */
export function isExpectation({ type }: Pick<ClusterEvent, 'type'>): boolean {
  return type === 'expected';
}

/** These events change the status of instances, or delay such changes. */
export const disturbances: ReadonlySet<string> = new Set<ClusterEventType>([
  'no_leader',
  'restarted',
  'restored',
  'lease_clock_slow',
  'mass_silence',
]);

/** Returns the beginning of the mass silence that has not ended, if there is one. */
export function lastingSilenceIn(events: readonly ClusterEvent[]): ClusterEvent | undefined {
  const { begin, end } = latestSilenceIn(events) ?? {};
  return end ? undefined : begin;
}
