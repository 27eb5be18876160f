/**
 * The results and the events of watches that clients get. Their fields are the same in REST, in gRPC and in the manual.
 */

import type { ClusterEvent } from '../replicated/causes/cluster-events.ts';
import type { ConsulService } from '../replicated/consul/compat.ts';
import type { ChangeType } from '../replicated/records.ts';
import type { CopyAge, CurrentRecord, WatchedRecord } from './responses/instances.ts';

export type * from './responses/instances.ts';

/** What Consul's API shows of an instance that was registered through it. */
export type ShownConsulService = Omit<ConsulService, 'agent' | 'checks' | 'hosted'>;

/** One change that a watcher sees. Each has a revision of its own, the same on every member. */
export interface ChangeEvent {
  readonly type: ChangeType;
  readonly revision: number;
  readonly record: WatchedRecord;
}

/**
 * What a watch delivers beside changes:
 *
 * - `current`: a record of the present state; a number of them is ended by `synced`
 * - `synced`: the records since the beginning, or since `compacted`, are the whole state at `revision`
 * - `compacted`: the registry does not have all changes after the requested revision. The whole state follows and replaces
 *   what the watcher knew. With `new_cluster`, the revision comes from another cluster: the registry lost its data, and
 *   services may not have registered again yet
 * - `progress`: nothing else happened through `revision`: a watch that is resumed may begin there
 *
 * If the watch covers copies from other regions, `synced` and `progress` report their ages in `copy_ages`.
 */
export type WatchEvent =
  | ChangeEvent
  | { readonly type: 'current'; readonly record: CurrentRecord }
  | { readonly type: 'compacted'; readonly revision: number; readonly new_cluster?: true | undefined }
  | {
      readonly type: 'synced' | 'progress';
      readonly revision: number;
      readonly copy_ages?: readonly CopyAge[] | undefined;
      /** Stands for what the token sees. It is absent if the token neither limits reading nor names a further environment. */
      readonly visibility?: string | undefined;
    };

/** An event of the registry itself. Only a watch with `cluster_events: true` gets these events. */
export interface ClusterWatchEvent {
  readonly type: 'cluster';
  /** The watch has delivered all changes up to this revision. The event takes no revision of its own. */
  readonly revision: number;
  readonly event: ClusterEvent;
}

/** What a watch with `cluster_events: true` delivers. */
export type AnyWatchEvent = WatchEvent | ClusterWatchEvent;
