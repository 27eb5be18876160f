import type { InstanceRecord } from '../../replicated/records.ts';
import type { AnyWatchEvent } from '../results.ts';
import type { ClusterWatchQuery } from '../service.ts';

/** A watch that can ask for groups. It is a separate type, so that all other watches keep their narrower events. */
export interface GroupedWatchQuery extends ClusterWatchQuery {
  /** If true, the member may send a `statuses` event in place of several `status` events. */
  readonly grouped: boolean | undefined;
}

/**
 * Local instances of one service that got the same status. Each matched the watch's filter before its change and still
 * does, so a watcher with a copy of the state has the rest of its record. The lists have one entry for each change.
 */
export interface StatusGroup extends Pick<InstanceRecord, 'name' | 'status' | 'presumed' | 'in_grace'> {
  readonly ids: readonly string[];
  readonly revisions: readonly number[];
  /** The times of the last heartbeats, in milliseconds since the Unix epoch. */
  readonly last_heartbeats_ms: readonly number[];
}

/** Replaces `status` events that follow each other in a watch, and has the revision of the last one. */
export interface StatusGroupEvent {
  readonly type: 'statuses';
  readonly revision: number;
  readonly group: StatusGroup;
}

/** Every event that the stream of a watch can carry. */
export type StreamedEvent = AnyWatchEvent | StatusGroupEvent;
