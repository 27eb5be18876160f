import type { GroupedWatchQuery, StatusGroup, StreamedEvent } from '../model/queries/grouped-watch.ts';
import type { ChangeEvent, CopyAge, WatchedRecord } from '../model/results.ts';
import type { WatchOptions } from '../model/service.ts';
import type { ClusterEvent } from '../replicated/causes/cluster-events.ts';
import type { ChangeType, InstanceRecord } from '../replicated/records.ts';
import { type FilterMessage, fromFilter, toFilter } from './query-messages.ts';

/** This file converts between the messages of `Watch` and the registry's own types. */

export interface WatchRequest {
  readonly filter?: FilterMessage | undefined;
  readonly after_revision?: number | undefined;
  readonly initial?: boolean | undefined;
  readonly cluster_events?: boolean | undefined;
  readonly grouped?: boolean | undefined;
  readonly consul?: boolean | undefined;
  readonly progress?: number | undefined;
  readonly consistency?: string | undefined;
}

export interface ChangeMessage {
  readonly type: ChangeEvent['type'];
  readonly instance: ChangeEvent['record'];
  readonly changed: readonly string[];
  readonly left_filter: boolean;
}

interface PositionMessage {
  readonly copy_ages?: readonly CopyAge[] | undefined;
  readonly visibility?: string | undefined;
}

/** One message of a watch stream. Only one of its kinds of event is set. */
export interface WatchResponse {
  readonly revision: number;
  readonly change?: ChangeMessage;
  readonly current?: InstanceRecord;
  readonly synced?: PositionMessage;
  readonly compacted?: { readonly new_cluster: boolean };
  readonly progress?: PositionMessage;
  readonly cluster?: ClusterEvent;
  readonly statuses?: StatusGroup;
}

export function toWatchRequest(query: Partial<GroupedWatchQuery>, { consistency }: WatchOptions): WatchRequest {
  const { from: after_revision, initial, cluster_events, consul, progress, grouped, ...filter } = query;
  return { filter: toFilter(filter), after_revision, initial, cluster_events, consul, progress, grouped, consistency };
}

/** Converts the request to a query, which the caller must still validate. */
export function fromWatchRequest({
  filter,
  after_revision: from,
  initial,
  cluster_events,
  consul,
  progress,
  grouped,
}: WatchRequest): Partial<GroupedWatchQuery> {
  return {
    ...fromFilter(filter),
    from,
    initial,
    cluster_events: cluster_events || undefined,
    grouped: grouped || undefined,
    consul: consul || undefined,
    progress: progress || undefined,
  };
}

export function toChange(type: ChangeType, record: WatchedRecord): ChangeMessage {
  const { changed = [], matches } = record;
  return { type, instance: record, changed, left_filter: matches === false };
}

/** Returns the instance record that a change message describes. */
export function fromChange({ type, instance, changed, left_filter }: ChangeMessage): WatchedRecord {
  const facts = {
    ...(type === 'registered' ? {} : { changed }),
    ...(left_filter ? { matches: false as const } : {}),
  };
  return { ...instance, ...facts };
}

export function toWatchResponse(event: StreamedEvent): WatchResponse {
  if (event.type === 'current') return { revision: 0, current: event.record };
  if ('record' in event) return { revision: event.revision, change: toChange(event.type, event.record) };
  if (event.type === 'cluster') return { revision: event.revision, cluster: event.event };
  if (event.type === 'statuses') return { revision: event.revision, statuses: event.group };
  const { type, revision } = event;
  if (type === 'compacted') return { revision, compacted: { new_cluster: event.new_cluster === true } };
  return { revision, [type]: { copy_ages: event.copy_ages, visibility: event.visibility } };
}

/** @returns `null` for an event that only a later version of the registry knows */
export function fromWatchResponse({
  revision,
  change,
  current,
  compacted,
  cluster,
  statuses,
  ...others
}: WatchResponse): StreamedEvent | null {
  if (current) return { type: 'current', record: current };
  if (change) return { type: change.type, revision, record: fromChange(change) };
  if (compacted) return { type: 'compacted', revision, new_cluster: compacted.new_cluster || undefined };
  if (statuses) return { type: 'statuses', revision, group: statuses };
  if (cluster) return { type: 'cluster', revision, event: cluster };
  const type = (['synced', 'progress'] as const).find((name) => others[name]);
  if (!type) return null;
  return { type, revision, ...others[type] };
}
