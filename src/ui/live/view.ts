import type { WatchersAtMembers } from '../../client/calls/registry-calls.ts';
import type { DependencyGraph } from '../../model/dependencies.ts';
import type { RegistryError } from '../../model/errors.ts';
import type { FigureHistory } from '../../model/figures.ts';
import type { HistoryPage, HistoryQuery } from '../../model/history.ts';
import type { Overview, SearchHit, SearchQuery } from '../../model/overview.ts';
import type { InstanceRecord } from '../../model/records.ts';
import type {
  CatalogPage,
  CatalogQuery,
  ClusterStatus,
  InstanceFilter,
  InstancePage,
  ListQuery,
} from '../../model/service.ts';
import type { Portion } from './packing.ts';
import type { Refusal } from './refusal.ts';

/** Calls of the client whose results a page can show, with their arguments and values. */
export interface Views {
  status: { readonly args: readonly []; readonly value: ClusterStatus };
  figures: { readonly args: readonly []; readonly value: FigureHistory };
  catalog: { readonly args: readonly [query: CatalogQuery]; readonly value: CatalogPage };
  overview: { readonly args: readonly []; readonly value: Overview };
  list: { readonly args: readonly [query: ListQuery]; readonly value: InstancePage };
  history: { readonly args: readonly [query: HistoryQuery]; readonly value: HistoryPage };
  search: { readonly args: readonly [query: SearchQuery]; readonly value: readonly SearchHit[] };
  getInstances: {
    readonly args: readonly [service: string, filter: InstanceFilter];
    readonly value: readonly InstanceRecord[];
  };
  watchersAtMembers: { readonly args: readonly [service: string]; readonly value: WatchersAtMembers };
  dependencies: { readonly args: readonly []; readonly value: DependencyGraph };
}

export type ViewMethod = keyof Views;

/** Something that a page shows. It is read again whenever the registry changes. */
export interface View<Method extends ViewMethod = ViewMethod> {
  readonly method: Method;
  readonly args: Views[Method]['args'];
  /** For values that change without a new revision, such as heartbeats: read again after this time as well. */
  readonly everyMs?: number | undefined;
}

export interface Loaded<Value> {
  readonly value: Value;
  /** Revision that the value shows; `null` if it has none. */
  readonly revision: number | null;
}

export interface Connection {
  /** `connecting` before the first response and after one failed request; `lost` if no member responds. */
  readonly state: 'connecting' | 'live' | 'lost';
  /** When everything that this page shows was up to date last; `null` if it shows nothing, or something has not loaded yet. */
  readonly upToDateAtMs: number | null;
  /** The member that responded last. */
  readonly member: string | null;
  /** It changes when a new cluster replaces one that has lost all its data. */
  readonly clusterIdentity: string | null;
  /** When it responded, by the clock of the browser. */
  readonly heardAtMs: number;
  /** The address of a member that responds; `null` if none is known. */
  readonly url: string | null;
  /** When the cluster last had a leader. Since then, no lease has run out. */
  readonly ledAtMs: number;
  /** How far the clock of the registry is ahead of the browser's. */
  readonly clockAheadMs: number;
  /** Why no member responds, or why something cannot be read. */
  readonly reason: string | null;
  /** A proxy responds instead of the members, probably because a login has expired. */
  readonly needsLogin: boolean;
  readonly refusal: Refusal | null;
  /** The member has no leader and no services to show, for instance because it takes part in no cluster. */
  readonly isStatusOnly: boolean;
}

/** Before any member has responded. */
export function firstConnection(): Connection {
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

/** From a page to the feed, which responds to each of them with the connection. */
export type Request =
  /** Everything that the page shows, by the key of its view. Visible pages repeat it every `repeatEveryMs`. */
  | { readonly type: 'show'; readonly views: ReadonlyMap<string, View> }
  /** Try to reach the registry now instead of in a moment. */
  | { readonly type: 'retry' };

export const repeatEveryMs = 4_000;

/** The result of a call. Its value is packed while it travels. */
export type ViewUpdate =
  | {
      readonly type: 'loaded';
      readonly key: string;
      readonly loaded: Loaded<unknown>;
      /** The revision that the feed knew when this read began. It reads all older views again as well. */
      readonly dueRevision?: number;
    }
  | { readonly type: 'rejected'; readonly key: string; readonly error: Pick<RegistryError, 'code' | 'message'> };

/** From the feed to a page. */
export type Update =
  | ViewUpdate
  | { readonly type: 'objects'; readonly key: string; readonly portion: Portion }
  | { readonly type: 'connection'; readonly connection: Connection };
