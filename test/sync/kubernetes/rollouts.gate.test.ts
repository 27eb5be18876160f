import { expect, onTestFinished, test, vi } from 'vitest';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { SourceInstance } from '../../../src/shared/replicated/sources/sources.ts';
import { exportedInstances } from '../../../src/sync/kubernetes/exported-instances.ts';
import { Exporter } from '../../../src/sync/kubernetes/exporter.ts';
import { KubernetesError, type ResourceSelection } from '../../../src/sync/kubernetes/kubernetes-api.ts';
import type { SliceEndpoint } from '../../../src/sync/kubernetes/objects.ts';
import { WatchedLists } from '../../../src/sync/kubernetes/watched-lists.ts';
import { contextFor } from './context.ts';
import { http, pod, record, service, slice } from './objects.ts';

/** Starts an exporter. The result changes the Service and its pods, and waits for the versions that it expects. */
function exporting(earlier: readonly InstanceRecord[] = [], info = vi.fn()) {
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  let objects = { services: [] as object[], endpointslices: [] as object[] };
  let versions: string[] = [];
  const watches: ((error: Error) => void)[] = [];
  const api = {
    list: async <Item>({ resource }: ResourceSelection) => ({ items: objects[resource] as Item[], version: '1' }),
    watch(_selection: ResourceSelection, _version: string, listener: { onOpen(): void }): Promise<void> {
      listener.onOpen();
      return new Promise((_, reject) => watches.push(reject));
    },
  };
  const set = (all: Iterable<SourceInstance>) => {
    versions = [...all].map(({ version }) => version);
  };
  const setGroup = (name: string, all: Iterable<SourceInstance>) => (name === 'web' ? set(all) : undefined);
  const holder = { set, setGroup, setSkipped: vi.fn(), originResponds: vi.fn() };
  const context = contextFor(holder, { info, warn: vi.fn() }, stopping.signal);
  const options = {
    ...context,
    source: 'k1',
    readSource: async () => earlier,
    removeAfterMs: 60_000,
    namespaces: [null],
  };
  let isRunning = false;
  return async (version: string, endpoints: readonly SliceEndpoint[], expected: readonly string[]) => {
    const labels = { 'chora-manifest/export': 'web', 'app.kubernetes.io/version': version };
    const metadata = { name: 'a', namespace: 'shop', labels: { ...labels, 'kubernetes.io/service-name': 'web' } };
    objects = { services: [service('web', labels)], endpointslices: [slice('a', endpoints, { metadata })] };
    if (!isRunning) void new Exporter({ ...options, lists: new WatchedLists(api, context) }).run(stopping.signal);
    isRunning = true;
    for (const reject of watches.splice(0)) reject(new KubernetesError('too old', 410, 'unavailable', null));
    await expect.poll(() => versions).toEqual(expected);
  };
}

const [first, second] = [pod('web-1', '192.0.2.1'), pod('web-2', '192.0.2.2')];
const withUid = (uid: string): SliceEndpoint => ({ ...first, targetRef: { name: 'web-1', uid } });

test('a successor with the same name, an endpoint without a pod and a pod without a version get the label', async () => {
  const change = exporting();
  const plain = { addresses: ['192.0.2.9'] };
  await change('latest', [withUid('a'), plain], ['0.0.0', '0.0.0']);
  await change('1.0.0', [withUid('a'), plain], ['1.0.0', '1.0.0']);
  await change('2.0.0', [withUid('b'), plain], ['2.0.0', '2.0.0']);
});

test('the old pods of a rollout keep their version', async () => {
  const change = exporting();
  await change('1.0.0', [first], ['1.0.0']);
  await change('2.0.0', [first, second], ['1.0.0', '2.0.0']);
});

test('the log says once why the pods do not take a new label', async () => {
  const info = vi.fn();
  const change = exporting([], info);
  await change('1.0.0', [first, second], ['1.0.0', '1.0.0']);
  await change('2.0.0', [first, second, pod('web-3', '192.0.2.3')], ['1.0.0', '1.0.0', '2.0.0']);
  expect(info.mock.calls.flat().filter((line) => /pods/.test(line))).toEqual([
    expect.stringMatching(/pods of web keep the version 1\.0\.0.* 2\.0\.0.*restart them/),
  ]);
});

test('a new sync keeps the version of each pod that still has its address', async () => {
  const old = (id: string, address: string) => record(id, address, { name: 'web', version: '1.0.0' });
  const change = exporting([old('k1-shop-web-1', '192.0.2.1:8080'), old('k1-shop-web-2', '192.0.2.7:8080')]);
  await change('2.0.0', [first, second], ['1.0.0', '2.0.0']);
});

test('each port of an address is an instance, within one Service and across Services', () => {
  const at = (port: number) => slice(`at-${port}`, [{ addresses: ['192.0.2.5'] }], { ports: [{ ...http, port }] });
  const { instances } = exportedInstances('k1', 'web', [
    { service: service('a', {}), slices: [at(7001), at(7002), at(7002)] },
    { service: service('b', {}), slices: [at(7002), at(7003)] },
  ]);
  expect(instances.map(({ interfaces }) => interfaces.REST)).toEqual(
    [7001, 7002, 7003].map((port) => `http://192.0.2.5:${port}`),
  );
  expect(new Set(instances.map(({ id }) => id)).size).toBe(3);
});
