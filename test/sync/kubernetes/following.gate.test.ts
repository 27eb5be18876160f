import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { SourceInstance } from '../../../src/shared/replicated/sources/sources.ts';
import type { SourceHolderEvent } from '../../../src/sync/holder/source-holder.ts';
import { Exporter } from '../../../src/sync/kubernetes/exporter.ts';
import { Importer } from '../../../src/sync/kubernetes/importer.ts';
import { KubernetesError, type ResourceSelection } from '../../../src/sync/kubernetes/kubernetes-api.ts';
import type { EndpointSlice, KubernetesObject, Resource } from '../../../src/sync/kubernetes/objects.ts';
import { WatchedLists } from '../../../src/sync/kubernetes/watched-lists.ts';
import { contextFor } from './context.ts';
import { pod, record, service, slice } from './objects.ts';

const unreachable = new KubernetesError('unreachable', null, 'unavailable', null);
const forbidden = new KubernetesError('forbidden', 403, 'unauthorized', 'grant it');
const expired = new KubernetesError('too old', 410, 'unavailable', null);

const until = <Value>(read: () => Value) => expect.poll(read, { interval: 5 });

/** This API has no events: a test changes `objects`, and then breaks the watches. */
class ScriptedApi {
  readonly objects: Record<Resource, KubernetesObject[]> = { services: [], endpointslices: [] };
  readonly failures: Partial<Record<Resource | 'apply', Error | undefined>> = {};
  readonly writes: string[] = [];
  readonly watches: ((error: Error) => void)[] = [];

  async list<Item>({ resource }: ResourceSelection) {
    if (this.failures[resource]) throw this.failures[resource];
    return { items: this.objects[resource] as Item[], version: '1' };
  }

  watch(_selection: ResourceSelection, _version: string, listener: { onOpen(): void }): Promise<void> {
    listener.onOpen();
    return new Promise((_, reject) => this.watches.push(reject));
  }

  async apply({ ports }: EndpointSlice): Promise<void> {
    this.writes.push(`apply ${ports?.[0]?.port}`);
    if (this.failures.apply) throw this.failures.apply;
  }

  async delete({ metadata }: EndpointSlice): Promise<void> {
    this.writes.push(`delete ${metadata.name}`);
  }

  breakWatches(error: Error): void {
    for (const reject of this.watches.splice(0)) reject(error);
  }
}

function surroundings() {
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const [api, log] = [new ScriptedApi(), { info: vi.fn(), warn: vi.fn() }];
  return { api, log, signal: stopping.signal, source: 'k1' };
}

describe('the exporter', () => {
  function exporting() {
    const { api, log, signal, source } = surroundings();
    api.objects.services = [service('web', { 'chora-manifest/export': 'web' })];
    api.objects.endpointslices = [slice('a', [pod('web-1', '192.0.2.1')])];
    const reports: string[] = [];
    const report = (name: string, all: Iterable<SourceInstance>) =>
      void reports.push(`${name}: ${[...all].map(({ id }) => id)}`);
    const holder = {
      set: (all: Iterable<SourceInstance>) => report('all', all),
      setGroup: (name: string, all: Iterable<SourceInstance>) => (name.startsWith('(') ? undefined : report(name, all)),
      setSkipped: vi.fn(),
      originResponds: vi.fn(),
    };
    const context = contextFor(holder, log, signal);
    const options = {
      ...context,
      lists: new WatchedLists(api, context),
      source,
      readSource: async () => [],
      removeAfterMs: 60_000,
    };
    const run = () => new Exporter({ ...options, namespaces: [null] }).run(signal);
    return { api, log, holder, reports, run };
  }

  test('reports nothing while one list is missing, at the start and after an outage', async () => {
    const { api, log, holder, reports, run } = exporting();
    api.failures.endpointslices = unreachable;
    void run();
    await until(() => log.warn.mock.calls).toEqual([['unreachable']]);
    api.failures.endpointslices = undefined;
    await until(() => reports).toEqual(['all: k1-shop-web-1']);

    api.failures.endpointslices = forbidden;
    api.objects.services = [service('web', { 'chora-manifest/export': 'shop' })];
    api.breakWatches(unreachable);
    await until(() => log.warn.mock.lastCall).toEqual(['forbidden. To fix this, grant it.']);
    expect([reports.length, holder.originResponds.mock.lastCall]).toEqual([1, [false]]);
    api.failures.endpointslices = undefined;
    await until(() => reports.slice(1)).toEqual(['web: ', 'shop: k1-shop-web-1']);
    expect(holder.originResponds).toHaveBeenLastCalledWith(true);
  });

  test('lists again without a warning when its version has expired', async () => {
    const { api, log, reports, run } = exporting();
    void run();
    await until(() => reports).toHaveLength(1);
    api.objects.endpointslices = [];
    api.breakWatches(expired);
    await until(() => reports.at(-1)).toBe('web: ');
    expect(log.warn).not.toHaveBeenCalled();
  });

  test('ends if a permission is missing at the start', async () => {
    const { api, reports, run } = exporting();
    api.failures.endpointslices = forbidden;
    await expect(run()).rejects.toBe(forbidden);
    expect(reports).toEqual([]);
  });
});

describe('the importer', () => {
  function importing(records: () => readonly InstanceRecord[], isHolder = true) {
    const { api, log, signal, source } = surroundings();
    const written = (name: string, by: string) =>
      slice(name, [], {
        metadata: {
          name,
          namespace: 'shop',
          labels: { 'kubernetes.io/service-name': 'db' },
          annotations: { 'chora-manifest/source': by },
        },
      });
    api.objects.services = [service('db', { 'chora-manifest/import': 'db' })];
    api.objects.endpointslices = [written('old', 'k1'), written('foreign', 'k2')];
    const subscribe = vi.fn((_listener: (event: SourceHolderEvent) => void) => () => {});
    const holder = { isHolder, subscribe };
    const get = vi.fn(records);
    const claims: { current?: readonly string[] | undefined } = {};
    const view = {
      get,
      claimsOn: () => claims.current,
      next: () => new Promise<void>(() => {}),
      state: 'live',
      lastError: null,
      rejection: null,
    } as const;
    const lists = new WatchedLists(api, contextFor({ originResponds: () => {} }, log, signal));
    void new Importer({ api, lists, holder, view, log, source, namespaces: ['shop'] }).run(signal);
    const wake = () => subscribe.mock.lastCall?.[0]({ type: 'holding', isHolder: holder.isHolder });
    return { api, log, holder, get, claims, wake };
  }

  test('writes only as the holder, deletes last, and keeps the slices of another source', async () => {
    const { api, log, holder, wake } = importing(() => [record('a', '192.0.2.1:1')], false);
    await until(() => api.watches).toHaveLength(2);
    // No condition shows that a comparison was skipped, so the test waits for two of them.
    await new Promise((resolve) => setTimeout(resolve, 120));
    expect(api.writes).toEqual([]);
    holder.isHolder = true;
    wake();
    await until(() => api.writes).toEqual(['apply 1', 'delete old']);
    expect(log.warn.mock.calls).toEqual([[expect.stringContaining('kubectl delete endpointslice foreign')]]);
  });

  test('imports staging only when the claim of production has ended', async () => {
    const { api, claims, wake } = importing(() => [
      record('s', '192.0.2.1:1', { metadata: { environment: 'staging' } }),
    ]);
    claims.current = ['production', 'staging'];
    await until(() => api.writes).toContain('delete old');
    expect(api.writes).not.toContain('apply 1');
    claims.current = undefined;
    wake();
    await until(() => api.writes).toContain('apply 1');
  });

  test('deletes nothing while it does not know the instances of the registry', async () => {
    const { api, get } = importing(() => {
      throw new RegistryError('service_unavailable', 'no data yet');
    });
    await until(() => get.mock.calls.length).toBeGreaterThan(0);
    expect(api.writes).toEqual([]);
  });

  test('keeps the old slices if a new slice is refused, and reports that once', async () => {
    const { api, log, wake } = importing(() => [record('a', '192.0.2.1:1')]);
    api.failures.apply = forbidden;
    await until(() => api.writes).toEqual(['apply 1']);
    wake();
    await until(() => api.writes).toEqual(['apply 1', 'apply 1']);
    expect(log.warn.mock.calls.filter(([message]) => message.includes('grant it'))).toHaveLength(1);
  });
});
