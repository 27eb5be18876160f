/** The syncs of the latest release, unchanged, against members of this build. */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { type EndpointSlice, labels } from '../../../src/sync/kubernetes/objects.ts';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { pod, service, slice } from '../../sync/kubernetes/objects.ts';
import { consulProgram, startConsul } from '../consul/real-consul.ts';
import { startProgram, temporaryDirectory } from '../programs/program.ts';
import { buildPackage, programOf } from './packages.ts';

const oldProgram = async (): Promise<string> => programOf(await buildPackage(latestRelease));

async function startRegion(name: string, program?: string): Promise<string> {
  const env = { ...patientRequests, MANIFEST_DATACENTER: name, MANIFEST_CLUSTER_ID: name };
  const cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1, manual: true, env });
  onTestFinished(() => cluster.stop());
  cluster.startMember(0, {}, program);
  await cluster.ready();
  return cluster.url(0);
}

async function startOldSync(url: string, ...words: readonly string[]): Promise<void> {
  startProgram(process.execPath, [await oldProgram(), 'sync', ...words, '--url', url], { env: {} });
}

async function expectWeb(url: string, states: readonly string[], datacenter = 'home'): Promise<void> {
  const read = async () => {
    const records: InstanceRecord[] = await callAsAdmin(url, 'GET', `services?name=web&datacenter=${datacenter}`);
    return records.map(({ status, draining }) => (draining ? 'draining' : status));
  };
  await expect.poll(read, { timeout: 60_000, interval: 200 }).toEqual(states);
}

test.each(['old', 'new'])('the sync copies a region of this build to %s members', async (target) => {
  const abroad = await startRegion('abroad');
  const home = await startRegion('home', target === 'old' ? await oldProgram() : undefined);
  await callAsAdmin(abroad, 'POST', 'services', registration('web', 'a', { permanent: true }));
  await startOldSync(home, 'manifest', abroad);
  await expectWeb(home, ['up'], 'abroad');
  await callAsAdmin(abroad, 'PATCH', 'services/web/a/maintenance', { draining: true, restart: true, run: { id: 'r' } });
  await expectWeb(home, ['draining'], 'abroad');
  await callAsAdmin(abroad, 'DELETE', 'services/web/a');
  await expectWeb(home, [], 'abroad');
  const external = { Node: 'db-1', Address: '127.0.0.7', Service: { Service: 'web', Port: 80 } };
  await callAsAdmin(abroad, 'PUT', 'catalog/register', external);
  await expectWeb(home, ['up'], 'abroad');
});

test.skipIf(!consulProgram)('the sync follows a real Consul', async () => {
  const home = await startRegion('home');
  const consul = await startConsul();
  onTestFinished(() => consul.stop());
  const put = (path: string, body?: object) => call(consul.url, 'PUT', `/v1/agent/${path}`, body);
  await put('service/register', { Name: 'web', Port: 80, Check: { TTL: '10m', Status: 'passing' } });
  await startOldSync(home, 'consul', consul.url, '--source', 'legacy', '--allow-empty');
  await expectWeb(home, ['up']);
  await put('check/fail/service:web');
  await expectWeb(home, ['unhealthy']);
  await put('service/deregister/web');
  await expectWeb(home, []);
});

/** Imitates an API server that exports `web` and imports `db`. The tests in `process/kubernetes` have a real one. */
async function serveKubernetes() {
  const services = [service('web', { [labels.export]: 'web' }), service('db', { [labels.import]: 'db' })];
  const watches = new Set<ServerResponse>();
  const applied: EndpointSlice[] = [];
  const events: string[] = [];
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://127.0.0.1');
    const selector = searchParams.get('labelSelector') ?? '';
    const isOfServices = pathname.endsWith('/services');
    if (request.method === 'PATCH') {
      applied.push((await json(request)) as EndpointSlice);
      response.end('{}');
    } else if (searchParams.has('watch')) {
      response.flushHeaders();
      if (isOfServices || !selector.includes(labels.export)) return;
      watches.add(response);
      response.write(events.slice(Number(searchParams.get('resourceVersion'))).join(''));
    } else {
      const items = isOfServices ? services.filter(({ metadata }) => metadata.labels?.[selector]) : [];
      response.end(JSON.stringify({ kind: 'List', metadata: { resourceVersion: '0' }, items }));
    }
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const emit = (type: string, object: EndpointSlice) => {
    const metadata = { ...object.metadata, resourceVersion: String(events.length + 1) };
    events.push(`${JSON.stringify({ type, object: { ...object, metadata } })}\n`);
    for (const watch of watches) watch.write(events.at(-1));
  };
  return { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, applied, emit };
}

test('the sync exports from Kubernetes, and imports into it', async () => {
  const home = await startRegion('home');
  const { server, applied, emit } = await serveKubernetes();
  const kubeconfig = join(temporaryDirectory(), 'kubeconfig');
  const contexts = [{ name: 'test', context: { cluster: 'test' } }];
  const clusters = [{ name: 'test', cluster: { server } }];
  writeFileSync(kubeconfig, JSON.stringify({ 'current-context': 'test', contexts, clusters }));
  await startOldSync(home, 'kubernetes', '--source', 'pods', '--kubeconfig', kubeconfig, '--import-namespace', 'shop');
  emit('ADDED', slice('web-1', [pod('a', '192.0.2.1', { ready: true })]));
  await expectWeb(home, ['up']);
  emit('MODIFIED', slice('web-1', [pod('a', '192.0.2.1', { ready: false })]));
  await expectWeb(home, ['unhealthy']);
  emit('DELETED', slice('web-1', []));
  await expectWeb(home, []);

  const interfaces = { REST: 'http://192.0.2.2:8080' };
  await callAsAdmin(home, 'POST', 'services', registration('db', 'a', { permanent: true, interfaces }));
  await expect
    .poll(() => applied.at(-1)?.endpoints)
    .toMatchObject([{ addresses: ['192.0.2.2'], conditions: { ready: true } }]);
});
