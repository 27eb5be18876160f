import type { Environment } from '../records.ts';

/**
 * The kinds of event that concern the registry itself:
 *
 * - `leader_changed`: another member became the leader, or the same member was elected again.
 * - `no_leader`: the cluster had no leader from `since` to `at`.
 * - `restarted`: the cluster continued after all members, or a majority at once, had restarted, so instances became `unknown`.
 * - `restored`: the cluster was founded from a backup, which has no changes after `since`.
 * - `member_added`, `member_removed`, `member_changed`: the members or their roles changed.
 * - `lease_clock_slow`: leases aged slowly from `since` to `at`, so dead instances were found late.
 * - `drain_dropped`: too many removed instances had a drain, so the registry forgot the oldest of these drains.
 * - `mass_silence`, `mass_silence_ended`: most hosts stopped sending heartbeats together, and that silence ended.
 * - `expected`: a caller stated how many instances of a service should serve.
 */
export const clusterEventTypes = [
  'leader_changed',
  'no_leader',
  'restarted',
  'restored',
  'member_added',
  'member_removed',
  'member_changed',
  'lease_clock_slow',
  'drain_dropped',
  'mass_silence',
  'mass_silence_ended',
  'expected',
] as const;

export type ClusterEventType = (typeof clusterEventTypes)[number];

/** An event of the registry itself. It changes no instance, so it has no revision of its own. */
export interface ClusterEvent {
  /** The position among the cluster's events. It grows by one with each event, and is the same on all members. */
  readonly number: number;
  /** A later release can add types. */
  readonly type: ClusterEventType;
  /** The time of the event by the leader's clock, or the end of the period that it describes. */
  readonly at: string;
  /** The start of the period that the event describes; absent for an event without a duration. */
  readonly since?: string | undefined;
  /** The revision of the registry when the event happened. The changes that the event caused have greater revisions. */
  readonly revision: number;
  /** The member that the event is about, such as the new leader. */
  readonly member?: string | undefined;
  /** Only an `expected` event has a service, an environment, a count, and the caller who stated that count. */
  readonly service?: string | undefined;
  readonly environment?: Environment | undefined;
  readonly count?: number | undefined;
  readonly actor?: string | undefined;
  /** One sentence that describes the event for people. */
  readonly text: string;
}

/** Returns the events with which the latest mass silence began and ended. A restore ends the silence of its backup. */
export function latestSilenceIn<Event extends Pick<ClusterEvent, 'type'>>(
  events: readonly Event[],
): { readonly begin: Event; readonly end: Event | undefined } | undefined {
  const position = events.findLastIndex(({ type }) => type === 'mass_silence');
  const begin = events[position];
  return (
    begin && {
      begin,
      end: events.slice(position).find(({ type }) => type === 'mass_silence_ended' || type === 'restored'),
    }
  );
}
