import type { WatchersAtMembers } from '../../client/calls/registry-calls.ts';
import type { Explanation, WhyQuery } from '../../shared/model/causes/explanation.ts';
import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import type { FigureHistory } from '../../shared/model/figures.ts';
import type { HistoryPage, HistoryQuery } from '../../shared/model/history.ts';
import type { LocksPage } from '../../shared/model/locks/lock-service.ts';
import type { Overview, SearchHit, SearchQuery } from '../../shared/model/overview.ts';
import type {
  CapabilityQuery,
  CatalogPage,
  ClusterStatus,
  InstancePage,
  ListQuery,
  ReportQuery,
} from '../../shared/model/service.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { LocksQuery } from '../../shared/replicated/locks/locks.ts';
import type { CatalogQuery, InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { SourceRecord } from '../../shared/replicated/sources/sources.ts';
import type { Portion } from './packing.ts';
import type { AccessRefusal } from './refusal.ts';

/** The client calls whose results a page can show, with the types of their arguments and results. */
export interface Views {
  status: { readonly args: readonly []; readonly value: ClusterStatus };
  figures: { readonly args: readonly []; readonly value: FigureHistory };
  catalog: { readonly args: readonly [query: CatalogQuery]; readonly value: CatalogPage };
  overview: { readonly args: readonly [query?: ReportQuery]; readonly value: Overview };
  list: { readonly args: readonly [query: ListQuery]; readonly value: InstancePage };
  history: { readonly args: readonly [query: HistoryQuery]; readonly value: HistoryPage };
  search: { readonly args: readonly [query: SearchQuery]; readonly value: readonly SearchHit[] };
  getInstances: {
    readonly args: readonly [service: string, filter: InstanceFilter];
    readonly value: readonly InstanceRecord[];
  };
  capabilities: { readonly args: readonly [query: CapabilityQuery]; readonly value: readonly InstanceRecord[] };
  why: { readonly args: readonly [query: WhyQuery]; readonly value: Explanation };
  locks: { readonly args: readonly [query: LocksQuery]; readonly value: LocksPage };
  sources: { readonly args: readonly []; readonly value: readonly SourceRecord[] };
  watchersAtMembers: { readonly args: readonly [service: string]; readonly value: WatchersAtMembers };
  dependencies: { readonly args: readonly [query?: ReportQuery]; readonly value: DependencyGraph };
}

export type ViewMethod = keyof Views;

/** A view is a client call whose result a page shows. The feed repeats the call whenever the registry changes. */
export interface View<Method extends ViewMethod = ViewMethod> {
  readonly method: Method;
  readonly args: Views[Method]['args'];
  /**
   * The feed also repeats the call at this interval. Use it for values that change without a new revision, such as
   * heartbeats.
   */
  readonly everyMs?: number | undefined;
}

export interface Loaded<Value> {
  readonly value: Value;
  /** The revision of the registry that the value reflects, or `null` if the response has no revision. */
  readonly revision: number | null;
}

export interface FeedConnection {
  /**
   * The state is `connecting` before the first response and after one failed request. It is `lost` if no member
   * responds.
   */
  readonly state: 'connecting' | 'live' | 'lost';
  /**
   * The latest time at which all data of this page was up to date. It is `null` if the page shows no data, or if some
   * data has not loaded yet.
   */
  readonly upToDateAtMs: number | null;
  /** The name of the member that responded last. */
  readonly member: string | null;
  /** The identity changes when a new cluster replaces a cluster that has lost all its data. */
  readonly clusterIdentity: string | null;
  /** The time of the last response from a member, by the browser's clock. */
  readonly heardAtMs: number;
  /** The address of a member that responds, or `null` if none is known. */
  readonly url: string | null;
  /** The latest time at which the cluster had a leader. No lease has expired since then. */
  readonly ledAtMs: number;
  /** The milliseconds by which the registry's clock is ahead of the browser's. */
  readonly clockAheadMs: number;
  /** The error message that says why no member responds, or why some data cannot be read. */
  readonly reason: string | null;
  /** This is true if a proxy responds instead of the members, probably because the login at the proxy has expired. */
  readonly needsLogin: boolean;
  readonly refusal: AccessRefusal | null;
  /**
   * This is true if the member has no leader and can report only its status, for example because it has not joined a
   * cluster.
   */
  readonly isStatusOnly: boolean;
}

/** Returns the state of the connection before any member has responded. */
export function firstConnection(): FeedConnection {
  const nowMs = Date.now();
  return {
    state: 'connecting',
    upToDateAtMs: null,
    member: null,
    clusterIdentity: null,
    heardAtMs: nowMs,
    url: null,
    ledAtMs: nowMs,
    clockAheadMs: 0,
    reason: null,
    needsLogin: false,
    refusal: null,
    isStatusOnly: false,
  };
}

/** A message from a page to the feed. The feed responds to each message with the state of the connection. */
export type Request =
  /** Lists all views that the page shows, by their keys. A visible page repeats this message every `repeatEveryMs`. */
  | { readonly type: 'show'; readonly views: ReadonlyMap<string, View> }
  /** Asks the feed to try to reach the registry now, without waiting for its next attempt. */
  | { readonly type: 'retry' }
  /** The page no longer uses the feed's token. This is the last message on its port. */
  | { readonly type: 'leave' };

export const repeatEveryMs = 4_000;

/** The result of reading a view. Between the feed and the page, its value has the packed form of `packing.ts`. */
export type ViewUpdate =
  | {
      readonly type: 'loaded';
      readonly key: string;
      readonly loaded: Loaded<unknown>;
      /**
       * The latest revision that the feed knew when this read began. The feed also refreshes every view with an older
       * revision, so the page can wait for them.
       */
      readonly dueRevision?: number;
    }
  | { readonly type: 'rejected'; readonly key: string; readonly error: Pick<RegistryError, 'code' | 'message'> };

/** A message from the feed to a page. */
export type Update =
  | ViewUpdate
  | { readonly type: 'objects'; readonly key: string; readonly portion: Portion }
  | { readonly type: 'connection'; readonly connection: FeedConnection };
