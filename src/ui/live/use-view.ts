import { computed, type Signal, signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { gate, refuse, session, token } from '../access/session.ts';
import { awakeSinceMs } from './clock.ts';
import { FeedPort } from './feed-port.ts';
import { connection, isLost, shownAtMs } from './freshness.ts';
import { Unpacker } from './packing.ts';
import { Together } from './together.ts';
import { firstConnection, type Update, type View, type ViewMethod, type Views, type ViewUpdate } from './view.ts';

type Rejected = Extract<ViewUpdate, { type: 'rejected' }>['error'];

interface OpenView {
  readonly view: View;
  readonly unpacker: Unpacker;
  readonly update: Signal<ViewUpdate | null>;
  users: number;
  /**
   * If the view shows a cached value because no member responds, this is the time at which that value was up to date.
   */
  keptAtMs: number | null;
}

/** The page caches the last values of this many closed views, and shows them again if no member responds. */
const maxKept = 20;

interface KeptValue {
  readonly update: ViewUpdate;
  readonly atMs: number;
}

const kept = new Map<string, KeptValue>();
const openViews = new Map<string, OpenView>();

/** The latest time at which all data from the feed was up to date. */
let upToDateAtMs = Date.now();

const feed = new FeedPort(receive, () => new Map([...openViews].map(([key, { view }]) => [key, view])), token.value);

const together = new Together((updates) => {
  for (const update of updates) {
    const open = openViews.get(update.key);
    if (open) open.update.value = update;
  }
});

/**
 * Counts how often a different cluster has replaced the cluster that this page showed. The page then starts afresh,
 * because the revisions and changes of two clusters are unrelated.
 */
export const replacedClusters = signal(0);
let clusterIdentity: string | null = null;

function noteCluster(identity: string | null): void {
  const isOther = identity !== null && clusterIdentity !== null && identity !== clusterIdentity;
  clusterIdentity = identity ?? clusterIdentity;
  if (!isOther) return;
  kept.clear();
  for (const [key, open] of openViews) {
    together.remove(key);
    // Clear all values of the old cluster. The status stays, because it is already that of the new cluster.
    if (open.view.method !== 'status') open.update.value = null;
  }
  replacedClusters.value++;
}

/**
 * Identifies who reads the data. It changes when the user signs in or out, when the token's rights change, and when the
 * sign-in form appears or disappears.
 */
const reader = computed(() => (gate.value ? false : session.value));
let lastReader = reader.value;

/** Counts the changes of the signed-in user. Views that were opened before a change receive no more updates. */
export const replacedReaders = signal(0);

// Drop all data when the user changes, so that the next user sees nothing that was read with the previous rights.
reader.subscribe((next) => {
  if (next === lastReader) return;
  lastReader = next;
  for (const key of openViews.keys()) together.remove(key);
  openViews.clear();
  kept.clear();
  upToDateAtMs = Date.now();
  connection.value = firstConnection();
  updateAge();
  feed.use(token.value);
  replacedReaders.value++;
});

function receive(data: Update): void {
  if (gate.value) return;
  if (data.type === 'connection' && data.connection.refusal) {
    refuse(data.connection.refusal);
    return;
  }
  if (data.type === 'connection') {
    noteCluster(data.connection.clusterIdentity);
    upToDateAtMs = data.connection.upToDateAtMs ?? upToDateAtMs;
    connection.value = data.connection;
    showKept();
    return;
  }
  const open = openViews.get(data.key);
  if (!open) return;
  if (data.type === 'objects') open.unpacker.add(data.portion);
  if (data.type !== 'objects') open.keptAtMs = null;
  if (data.type === 'rejected') together.add(data);
  if (data.type === 'loaded') {
    const unpacked = open.unpacker.unpack(data.loaded.value);
    if (unpacked) together.add({ ...data, loaded: { ...data.loaded, ...unpacked } });
  }
}

document.addEventListener('visibilitychange', () => feed.update());
addEventListener('pagehide', () => feed.showNothing());
addEventListener('pageshow', ({ persisted }) => persisted && feed.update());
addEventListener('online', retryNow);
awakeSinceMs.subscribe(() => feed.update());

/** Makes the feed try to reach the registry now, without waiting for its next attempt. */
export function retryNow(): void {
  feed.retry();
}

/** While the connection is lost, this fills empty views with the cached values from when they were last open. */
function showKept(): void {
  for (const [key, open] of isLost.value ? openViews : []) {
    const value = kept.get(key);
    if (open.update.value !== null || !value) continue;
    open.keptAtMs = value.atMs;
    open.update.value = value.update;
  }
  updateAge();
}

function keep(key: string, { update, keptAtMs }: OpenView): void {
  if (update.value === null) return;
  kept.delete(key);
  kept.set(key, { update: update.value, atMs: keptAtMs ?? upToDateAtMs });
  for (const oldest of kept.keys()) {
    if (kept.size <= maxKept) break;
    kept.delete(oldest);
  }
}

function updateAge(): void {
  const times = [...openViews.values()].map(({ keptAtMs }) => keptAtMs ?? Number.POSITIVE_INFINITY);
  shownAtMs.value = Math.min(upToDateAtMs, ...times);
}

function subscribe(key: string, view: View, show: (update: ViewUpdate) => void): () => void {
  let open = openViews.get(key);
  if (!open) {
    open = { view, unpacker: new Unpacker(), update: signal(null), users: 0, keptAtMs: null };
    openViews.set(key, open);
    feed.update();
    showKept();
  }
  open.users++;
  const unsubscribe = open.update.subscribe((update) => update && show(update));
  return () => {
    unsubscribe();
    if (--open.users > 0 || openViews.get(key) !== open) return;
    keep(key, open);
    openViews.delete(key);
    together.remove(key);
    updateAge();
    feed.update();
  };
}

export interface ShownView<Value> {
  /**
   * The result of the query, which is `null` until the first response. While a changed query loads, this is still the
   * result of the previous query, unless no member responds.
   */
  readonly value: Value | null;
  readonly revision: number | null;
  /** Identifies the query that the value belongs to. */
  readonly key: string | null;
  /** This is false while the value or the error still belongs to the previous query. */
  readonly isCurrent: boolean;
  /** The error with which the registry rejected the query. */
  readonly error: Rejected | null;
}

/**
 * Returns the result of a client call, and renders the component again whenever the result changes.
 * @param args the arguments of the call, or `null` to read nothing
 */
export function useView<Method extends ViewMethod>(
  method: Method,
  args: Views[Method]['args'] | null,
  everyMs?: number,
): ShownView<Views[Method]['value']> {
  const key = JSON.stringify([method, args, everyMs]);
  const [response, respond] = useState<ViewUpdate | null>(null);
  useEffect(() => {
    if (!args) return respond(null);
    return subscribe(key, { method, args, everyMs }, respond);
  }, [key]);
  const isCurrent = response?.key === key;
  const shown = isCurrent || !isLost.value ? response : null;
  const loaded = shown?.type === 'loaded' ? shown.loaded : null;
  return {
    value: (loaded?.value ?? null) as Views[Method]['value'] | null,
    revision: loaded?.revision ?? null,
    key: shown?.key ?? null,
    isCurrent,
    error: shown?.type === 'rejected' ? shown.error : null,
  };
}
