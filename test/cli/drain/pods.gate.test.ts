/** The drain of a node that runs pods. */

import { expect, onTestFinished, test } from 'vitest';
import { NodeTarget } from '../../../src/cli/drain/node-target.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { SourceHolder } from '../../../src/sync/holder/source-holder.ts';
import { exportedInstances } from '../../../src/sync/kubernetes/exported-instances.ts';
import type { SliceEndpoint } from '../../../src/sync/kubernetes/objects.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { ManualTime } from '../../agent/services/manual-time.ts';
import { call } from '../../harness/rest.ts';
import { pod, service, slice } from '../../sync/kubernetes/objects.ts';
import { run } from '../command-line.ts';

/** The node of a pod, and its conditions. */
type Pod = readonly [string, SliceEndpoint['conditions']?];

const refusal = { code: 'too_few_instances', message: expect.stringContaining('"kubectl drain h1"') };

/** Starts a registry with the nodes `H1` and `H2`, and with these pods of the service `web`. */
async function start(...pods: readonly Pod[]) {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  const holder = new SourceHolder(client.calls, { name: 'k8s', kind: 'kubernetes' });
  onTestFinished(async () => {
    await holder.stop();
    client.close();
    await registry.close();
  });
  for (const number of [1, 2]) {
    const node = { name: `H${number}`, address: `192.0.2.${number}`, meta: {}, version: '0.3.0' };
    await call(registry.url, 'PUT', '/v1/agent/hosted', { node, claim: { id: 'boot1' }, service: null, checks: [] });
  }
  const endpoints = pods.map(([nodeName, conditions], at) => ({
    ...pod(`web-${at}`, `198.51.100.${at + 1}`, conditions),
    nodeName,
  }));
  const keepPods = async (count: number) => {
    const exported = { service: service('web', {}), slices: [slice('a', endpoints.slice(0, count))] };
    holder.set(exportedInstances('k8s', 'web', [exported]).instances);
    await expect.poll(() => client.list({ services: ['web'] })).toHaveLength(count);
  };
  await keepPods(pods.length);
  const ports = { refuses: async () => false, answers: async () => true };
  const context = { client, facilities: new ManualTime(), stayUpMs: 0, wallMs: Date.now, ...ports };
  return {
    client,
    registry,
    holder,
    keepPods,
    restartOf: (node: string, request = {}) =>
      new NodeTarget(node, { ...context, request, undoLine: () => '', report() {} }),
    drain: (...words: string[]) => run(['drain', '--url', registry.url, '--node', ...words]),
  };
}

test.each<[string, Pod[]]>([
  ['its pods were evicted', [['h2'], ['h2']]],
  ['another pod serves elsewhere', [['h1'], ['h2']]],
  ['another pod serves on a node without an agent', [['h1'], ['h3']]],
  ['all pods of the service run there', [['h1'], ['h1']]],
  [
    'its pod terminates',
    [
      ['h1', { terminating: true }],
      ['h2', { ready: false }],
    ],
  ],
  [
    'its pod has failed',
    [
      ['h1', { ready: false }],
      ['h2', { ready: false }],
    ],
  ],
])('a node may reboot if %s', async (_title, pods) => {
  const restart = (await start(...pods)).restartOf('H1');
  expect(await restart.drain()).toBe('draining');
  await restart.confirmTurn();
});

test('a node with the last serving pod reboots only by force', async () => {
  const { restartOf, drain } = await start(['h1'], ['h2', { ready: false }]);
  expect(await drain('H1', '--', 'true')).toMatchObject({ code: 9, err: refusal.message });
  expect(await restartOf('H1', { force: true }).drain()).toBe('draining');
});

test('a node waits while the other pod runs on a drained node', async () => {
  const { restartOf } = await start(['h1'], ['h2']);
  const [first, second] = [restartOf('H2'), restartOf('H1')];
  await first.drain();
  await expect(second.drain()).rejects.toMatchObject(refusal);
  await first.takeBack();
  expect(await second.drain()).toBe('draining');
});

test('a node loses its turn if the node of the other pod has been drained meanwhile', async () => {
  const { restartOf, client } = await start(['h1'], ['h2']);
  const restart = restartOf('H1');
  await restart.drain();
  await client.setNodeMaintenance({ node: 'H2', draining: true });
  await expect(restart.confirmTurn()).rejects.toMatchObject(refusal);
});

test('a node waits while the other pod has stopped with a drained node', async () => {
  const { restartOf, keepPods } = await start(['h1'], ['h2']);
  await restartOf('H2').drain();
  await keepPods(1);
  await expect(restartOf('H1').drain()).rejects.toMatchObject(refusal);
});

test('an only pod does not wait for the node from which it was evicted before the drain', async () => {
  const { restartOf, keepPods } = await start(['h1'], ['h2']);
  await keepPods(1);
  await restartOf('H2').drain();
  expect(await restartOf('H1').drain()).toBe('draining');
});

test('--min-up does not apply to pods', async () => {
  const { restartOf } = await start(['h1'], ['h2']);
  expect(await restartOf('H2', { min_up: 2 }).drain()).toBe('draining');
  await expect(restartOf('H1', { min_up: 2 }).drain()).rejects.toMatchObject(refusal);
});

test('plain drains of all nodes pass, because the pods keep their traffic', async () => {
  const { drain } = await start(['h1'], ['h2']);
  const results = await Promise.all(['H1', 'H2'].map((node) => drain(node, '--min-up', '1')));
  expect(results).toMatchObject([{ code: 0 }, { code: 0 }]);
});

test('a refusal names the sync while it is silent', async () => {
  const { restartOf, holder, registry, client } = await start(['h1'], ['h2']);
  await holder.stop();
  await registry.advance(11 * 60_000);
  await expect.poll(() => client.list({ services: ['web'], status: 'unknown' })).toHaveLength(2);
  await expect(restartOf('H1').drain()).rejects.toThrow('The source k8s has not confirmed the pods of this service.');
});
