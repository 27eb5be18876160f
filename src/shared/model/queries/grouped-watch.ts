import type { StatusGroup } from '../responses/instances.ts';
import type { AnyWatchEvent } from '../results.ts';
import type { ClusterWatchQuery } from '../service.ts';

export type { StatusGroup } from '../responses/instances.ts';

/** A watch that can ask for groups. It is a separate type, so that all other watches keep their narrower events. */
export interface GroupedWatchQuery extends ClusterWatchQuery {
  /** If true, the member may send a `statuses` event in place of several `status` events. */
  readonly grouped: boolean | undefined;
}

/** Replaces `status` events that follow each other in a watch, and has the revision of the last one. */
export interface StatusGroupEvent {
  readonly type: 'statuses';
  readonly revision: number;
  readonly group: StatusGroup;
}

/** Every event that the stream of a watch can carry. */
export type StreamedEvent = AnyWatchEvent | StatusGroupEvent;
