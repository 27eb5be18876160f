import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { Omissions, SourceInstance } from '../../../src/shared/replicated/sources/sources.ts';
import { WantedState } from '../../../src/sync/holder/wanted-state.ts';
import { Exporter } from '../../../src/sync/kubernetes/exporter.ts';
import { Importer } from '../../../src/sync/kubernetes/importer.ts';
import {
  KubernetesError,
  type ObjectEvent,
  type ResourceSelection,
} from '../../../src/sync/kubernetes/kubernetes-api.ts';
import type { EndpointSlice } from '../../../src/sync/kubernetes/objects.ts';
import { WatchedLists } from '../../../src/sync/kubernetes/watched-lists.ts';
import { contextFor } from './context.ts';
import { pod, record, service, slice } from './objects.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pass = (ms = 100) => vi.advanceTimersByTimeAsync(ms);
const removeAfterMs = 600_000;
const forbidden = new KubernetesError('forbidden', 403, 'unauthorized', null);
const unreachable = new KubernetesError('unreachable', null, 'unavailable', null);
const busy = new KubernetesError('busy', 429, 'unavailable', null, 10_000);

function sliceOf(namespace: string, ready: boolean, resourceVersion = '1'): EndpointSlice {
  const web = slice('a', [pod('web-1', '192.0.2.1', { ready })]);
  return { ...web, metadata: { ...web.metadata, namespace, resourceVersion } };
}

/** In this cluster, each namespace exports the Service `web` with one pod, and imports `db`. */
class Cluster {
  readonly failures = new Map<string | null, Error>();
  readonly requests: string[] = [];
  readonly writes: string[] = [];
  writeFailure: Error | null = null;
  #watches: { selection: ResourceSelection; onEvent(event: ObjectEvent<never>): void; reject(error: Error): void }[] =
    [];

  async list<Item>({ resource, namespace, labelSelector }: ResourceSelection) {
    this.#receive(namespace, `list ${resource}`);
    const name = labelSelector.includes('export') ? 'web' : 'db';
    const labelled = service(name, { [labelSelector]: name }, {}, `${namespace}`);
    const items = resource === 'services' ? [labelled] : name === 'web' ? [sliceOf(`${namespace}`, true)] : [];
    return { items: items as Item[], version: '1' };
  }

  async watch(
    selection: ResourceSelection,
    version: string,
    listener: { onOpen(): void; onEvent(event: ObjectEvent<never>): void },
  ): Promise<void> {
    this.#receive(selection.namespace, `watch ${selection.resource} ${version}`);
    listener.onOpen();
    return new Promise((_, reject) => this.#watches.push({ selection, onEvent: listener.onEvent, reject }));
  }

  async apply({ metadata }: EndpointSlice): Promise<void> {
    this.writes.push(metadata.namespace);
    if (this.writeFailure) throw this.writeFailure;
  }

  async delete(): Promise<void> {}

  fail(namespace: string, error: Error): void {
    this.failures.set(namespace, error);
    for (const { selection, reject } of this.#watches) if (selection.namespace === namespace) reject(error);
    this.#watches = this.#watches.filter(({ selection }) => selection.namespace !== namespace);
  }

  makeUnready(namespace: string): void {
    for (const { selection, onEvent } of this.#watches) {
      if (selection.namespace === namespace && selection.labelSelector.includes('export,'))
        onEvent({ type: 'MODIFIED', object: sliceOf(namespace, false, '2') as never });
    }
  }

  #receive(namespace: string | null, request: string): void {
    this.requests.push(request);
    if (this.failures.has(namespace)) throw this.failures.get(namespace);
  }
}

function start(cluster: Cluster, exported: string[], imported: string[] = [], earlier: InstanceRecord[] = []) {
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const log = { info: vi.fn(), warn: vi.fn() };
  const wanted = new WantedState();
  const reported = { responds: false, skipped: undefined as Omissions | undefined };
  const holder = {
    isHolder: true,
    subscribe: () => () => {},
    set: (all: Iterable<SourceInstance>) => void wanted.replaceAll(all, ({ name }) => name),
    setGroup: (name: string, all: Iterable<SourceInstance>) => void wanted.replaceGroup(name, all),
    setSkipped: (skipped: Omissions | undefined) => void Object.assign(reported, { skipped }),
    originResponds: (responds: boolean) => void Object.assign(reported, { responds }),
  };
  const view = {
    get: () => [record('a', '192.0.2.9:1')],
    claimsOn: () => undefined,
    next: () => new Promise<void>(() => {}),
    state: 'live',
    lastError: null,
    rejection: null,
  } as const;
  const context = contextFor(holder, log, stopping.signal);
  const shared = { lists: new WatchedLists(cluster, context), report: context.report, holder, log, source: 'k1' };
  const directions = [
    new Exporter({ ...shared, namespaces: exported, readSource: async () => earlier, removeAfterMs }),
    new Importer({ ...shared, namespaces: imported, api: cluster, view }),
  ];
  const running = Promise.all(directions.map((each) => each.run(stopping.signal)));
  const states = () => [...wanted.keys()].map((key) => `${key} ${wanted.get(key)?.instance.status}`).sort();
  return { running, reported, states };
}

test('a deleted namespace ages only its own instances, and is reported until it returns', async () => {
  const cluster = new Cluster();
  const { reported, states } = start(cluster, ['shop', 'preview']);
  await pass();
  cluster.fail('preview', forbidden);
  await pass();
  cluster.makeUnready('shop');
  await pass();
  expect(states()).toEqual(['web/k1-preview-web-1 up', 'web/k1-shop-web-1 unhealthy']);
  await pass(40_000);
  expect(states()).toEqual(['web/k1-preview-web-1 unknown', 'web/k1-shop-web-1 unhealthy']);
  expect(reported).toEqual({
    responds: true,
    skipped: { count: 1, example: 'the namespace preview cannot be read: forbidden' },
  });
  await pass(removeAfterMs);
  expect(states()).toEqual(['web/k1-shop-web-1 unhealthy']);
  cluster.failures.clear();
  await pass(5_100);
  expect([states()[0], reported.skipped]).toEqual(['web/k1-preview-web-1 up', undefined]);
});

test('a restarted sync keeps the instances of a refused namespace as unknown, until it can read them', async () => {
  const cluster = new Cluster();
  cluster.fail('preview', forbidden);
  const earlier = ['shop', 'preview'].map((namespace) =>
    record(`k1-${namespace}-old`, '192.0.2.1:1', { metadata: { kubernetes_namespace: namespace } }),
  );
  const { states } = start(cluster, ['shop', 'preview'], [], earlier);
  await pass();
  expect(states()).toEqual(['db/k1-preview-old unknown', 'web/k1-shop-web-1 up']);
  cluster.failures.clear();
  await pass(5_000);
  expect(states()).toEqual(['web/k1-preview-web-1 up', 'web/k1-shop-web-1 up']);
});

test('an outage of the whole cluster changes no instance, although the namespaces return one by one', async () => {
  const cluster = new Cluster();
  const { reported, states } = start(cluster, ['shop', 'preview']);
  await pass();
  const before = states();
  for (const namespace of ['shop', 'preview']) cluster.fail(namespace, unreachable);
  await pass(60_000);
  expect(reported.responds).toBe(false);
  cluster.failures.delete('shop');
  await pass(10_000);
  expect([reported, states()]).toEqual([{ responds: true, skipped: undefined }, before]);
});

test('an expired credential changes no instance, although it reaches the watches one by one', async () => {
  const cluster = new Cluster();
  const { states } = start(cluster, ['shop', 'preview']);
  await pass();
  const before = states();
  cluster.fail('preview', forbidden);
  await pass(19_000);
  cluster.fail('shop', forbidden);
  await pass(120_000);
  expect(states()).toEqual(before);
});

test.each([
  [['preview'], ['shop']],
  [['shop'], ['preview', 'shop']],
])('imports into shop although preview is refused, with exports from %j and imports into %j', async (from, into) => {
  const cluster = new Cluster();
  cluster.fail('preview', forbidden);
  const { reported } = start(cluster, from, into);
  await pass();
  expect([reported.responds, [...new Set(cluster.writes)]]).toEqual([true, ['shop']]);
});

test('ends at its start only if all namespaces are refused', async () => {
  const cluster = new Cluster();
  for (const namespace of ['shop', 'preview']) cluster.fail(namespace, forbidden);
  await expect(start(cluster, ['shop'], ['preview']).running).rejects.toBe(forbidden);
});

test('waits as long as a busy server asks, and continues its watches without a list', async () => {
  const cluster = new Cluster();
  const { reported } = start(cluster, ['shop']);
  await pass();
  cluster.makeUnready('shop');
  cluster.requests.length = 0;
  cluster.fail('shop', busy);
  await pass(9_900);
  expect(cluster.requests).toEqual([]);
  cluster.failures.clear();
  await pass(200);
  expect([cluster.requests.sort(), reported.responds]).toEqual([['watch endpointslices 2', 'watch services 1'], true]);
});

test('waits as long as a busy server asks before it writes again', async () => {
  const cluster = new Cluster();
  cluster.writeFailure = busy;
  start(cluster, ['shop'], ['shop']);
  await pass(9_900);
  expect(cluster.writes).toHaveLength(1);
  await pass(2_500);
  expect(cluster.writes).toHaveLength(2);
});
