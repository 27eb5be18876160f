import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Agent, request } from 'undici';
import { expect, onTestFinished } from 'vitest';
import type * as Grpc from '../../../src/client/grpc/index.ts';
import type * as Rest from '../../../src/client/index.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { version } from '../../../src/shared/base/runtime/version.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { Cluster, clusterSecret, freePorts } from '../../harness/cluster.ts';
import { projectDirectory, startPython } from '../../harness/python.ts';
import { latestRelease, latestReleasedLevel } from '../../harness/released-programs.ts';
import { type RestAnswer, registration } from '../../harness/rest.ts';
import { isLongRun } from '../../long-run.ts';
import { startCompanions } from './companions.ts';
import { repeat, until } from './load.ts';
import { buildPackage, commandOf, importFrom, programOf } from './packages.ts';

/** No instance may become unhealthy, so these times leave room for a busy machine. */
const ttl = { heartbeat_interval: 4, unhealthy_after: 30, remove_after: 300 };

const pythonService = `import sys
from chora_manifest_client import ManifestClient
with ManifestClient().registered("app-python", "1.0.0", {"REST": "http://127.0.0.1:9"}, ttl=${JSON.stringify(ttl)}):
    sys.stdin.read()`;

/** Asks the next member after SERVFAIL or no response, as the system's resolver does. Node.js gives up at SERVFAIL. */
async function resolve(name: string, [port, ...others]: readonly number[]): Promise<string[]> {
  const resolver = new Resolver({ timeout: 5_000, tries: 3 });
  resolver.setServers([`127.0.0.1:${port}`]);
  return resolver.resolve4(name).catch((error) => {
    if (others.length === 0 || !['ESERVFAIL', 'ECONNREFUSED', 'ETIMEOUT'].includes(error.code)) throw error;
    return resolve(name, others);
  });
}

/** Upgrades a cluster of the latest release. Its clients, its host agent, its gateway and its sync stay at that release. */
export async function upgradeMemberByMember(mode: 'plain' | 'secure'): Promise<void> {
  const old = await buildPackage(latestRelease);
  const env = {
    MANIFEST_SECURE: String(mode === 'secure'),
    MANIFEST_DNS_ALLOW: '127.0.0.0/8',
    // Each release must also start from a snapshot that the other one has written.
    MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20',
  };
  const cluster = await Cluster.start({ manual: true, env });
  onTestFinished(() => cluster.stop());
  const members = [...cluster.members.keys()];
  const dnsPorts = await freePorts(members.length);
  const start = (i: number, program?: string) =>
    cluster.startMember(i, { MANIFEST_DNS_PORT: String(dnsPorts[i]) }, program);
  for (const i of members) start(i, programOf(old));

  // All clients keep the CA and the tokens that the old build gave them.
  const ca = await commandOf(old, ['ca'], { MANIFEST_CLUSTER_SECRET: clusterSecret });
  const caFile = join(cluster.directory, 'ca.pem');
  writeFileSync(caFile, ca);
  const urls = cluster.urls.map((url) => (mode === 'secure' ? url.replace('http', 'https') : url));
  const reach = { MANIFEST_URL: urls.join(), ...(mode === 'secure' && { MANIFEST_CA_FILE: caFile }) };
  const admin = adminTokenOf(clusterSecret);
  const asOperator = { ...reach, MANIFEST_AUTH_TOKEN: admin };
  const dispatcher = new Agent({ connect: { ca } });
  onTestFinished(() => dispatcher.destroy());
  const send = async (i: number, method: string, path: string, body?: unknown, token = admin) => {
    const headers = { authorization: `Bearer ${token}`, ...(body ? { 'content-type': 'application/json' } : {}) };
    const sent = { method, dispatcher, headers, body: body ? JSON.stringify(body) : null };
    const response = await request(`${urls[i]}/v1/${path}`, sent);
    const text = await response.body.text();
    if (response.statusCode >= 300) throw new Error(`${method} ${path} got ${response.statusCode}: ${text}`);
    return (text && JSON.parse(text)) as RestAnswer['body'];
  };
  const allAreBack = () => until('all members', async () => (await send(0, 'GET', 'cluster')).failures_tolerated === 1);
  // Each start of the old command costs a second of CPU time, so it runs only for a mixed and for an upgraded cluster.
  const expectOldStatus = () =>
    until('the status', async () => {
      const status = await commandOf(old, ['status'], asOperator);
      if (!/^3 of 3 members, leader \S+ one more failure tolerated/m.test(status)) throw new Error(status);
      return true;
    });
  await allAreBack();
  await until(
    'the released level',
    async () => (await send(0, 'GET', 'cluster')).feature_level === latestReleasedLevel,
  );
  const { token } = await send(0, 'POST', 'tokens', { name: 'apps', write: ['app-*', 'load'] });

  const settings = { authToken: token, timeoutMs: 60_000, retries: 10, ...(mode === 'secure' && { ca }) };
  const { ManifestClient: RestClient } = await importFrom<typeof Rest>(old, 'client/index.js');
  const rest = new RestClient(urls, settings);
  const { ManifestClient: GrpcClient } = await importFrom<typeof Grpc>(old, 'client/grpc/index.js');
  const grpc = new GrpcClient(cluster.grpcAddresses, settings);
  const clients = [rest, grpc];
  for (const client of clients) onTestFinished(() => client.close());
  await rest.keepRegistered(registration('app-rest', 'a', { ttl }));
  await grpc.keepRegistered(registration('app-grpc', 'a', { ttl }));
  const PYTHONPATH = join(old, 'clients/python/src');
  const python = startPython(['-c', pythonService], { ...reach, MANIFEST_AUTH_TOKEN: token, PYTHONPATH });
  onTestFinished(() => void python.kill('SIGKILL'));

  const probed = createServer((_, response) => response.end());
  onTestFinished(() => void probed.close().closeAllConnections());
  await once(probed.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(probed.address() as AddressInfo).port}`;
  const targets = { http: `http://${address}/`, tcp: address, failing: `127.0.0.1:${await freePorts(1)}` };
  for (const [name, target] of Object.entries(targets)) {
    const checks = [{ type: name === 'http' ? 'http' : 'tcp', target, interval: 3, timeout: 30 }];
    await rest.register(registration(`app-${name}`, 'a', { permanent: true, checks }));
  }
  const service = { Name: 'app-consul', Address: '127.0.0.1', Port: 9, Check: { TTL: `${ttl.unhealthy_after}s` } };
  await send(0, 'PUT', 'agent/service/register', service, token);
  const pass = (i: number) => send(i, 'PUT', 'agent/check/pass/service:app-consul?agent=node-1', undefined, token);
  // A restart can take longer than the TTL. So the heartbeats go to each member in turn, name the agent of the
  // registration, and do not wait long for a member that is starting.
  const passes = repeat("Consul's heartbeats", 500, (count) =>
    Promise.race([pass(count % members.length).catch(() => {}), sleep(2_000)]),
  );

  const companions = await startCompanions(old, cluster, reach, (...request) => send(0, ...request));
  const atGateway = new RestClient(companions.gatewayUrl, { ...settings, discover: false });
  onTestFinished(() => atGateway.close());
  await atGateway.keepRegistered(registration('app-gateway', 'a', { ttl }));

  const apps = async () =>
    (await rest.list({ name: 'app-' })).map(({ name, status, lease_id }) => ({ name, status, lease_id }));
  await until('the first heartbeats and probes', async () => {
    const wrong = ({ name, status }: { name: string; status: string }) =>
      status !== (name === 'app-failing' ? 'unhealthy' : 'up');
    const listed = await apps();
    return listed.length === 9 && !listed.some(wrong);
  });
  const before = await apps();
  const { revision: from } = await rest.register(registration('load', 'a', { permanent: true }));
  const watched = clients.map((client) => {
    const seen: string[] = [];
    void (async () => {
      for await (const event of client.watch({ from })) {
        if (event.type === 'progress' || ('record' in event && event.record.name === 'manifest')) continue;
        seen.push('record' in event ? `${event.record.name} ${event.record.version}` : event.type);
      }
    })().catch((error) => seen.push(String(error)));
    return seen;
  });
  const writes = repeat('writes', isLongRun ? 20 : 100, async (count) => {
    await clients[count % 2]?.register(registration('load', 'a', { permanent: true, version: `2.0.${count}` }));
    expect((await clients[(count + 1) % 2]?.getService('load'))?.version).toBe(`2.0.${count}`);
  });
  const queries = repeat('DNS queries', isLongRun ? 100 : 250, async () => {
    for (const name of ['app-rest.service.manifest', 'app-http.service.manifest', 'app-consul.service.consul']) {
      expect(await resolve(name, dnsPorts)).toEqual(['127.0.0.1']);
    }
  });
  const loadGoesOn = () => Promise.all([writes, queries, passes].map(({ rounds }) => rounds()));

  await commandOf(old, ['snapshot', 'save', join(cluster.directory, 'backup.snapshot')], asOperator);
  // The first member goes back once, which works until the feature level rises.
  const steps = [[0], [0, programOf(old)], [0], [1], [2]] as const;
  for (const [i, program] of steps) {
    // Each restart ends a leadership, so that old and new members both lead a mixed cluster.
    await until('the transfer', async () => (await send(i, 'PUT', `cluster/leader/node-${i + 1}`)) === '');
    await loadGoesOn();
    const { feature_level, state } = await send(i, 'GET', 'cluster');
    expect(feature_level).toBe(latestReleasedLevel);
    await until(
      'a new snapshot',
      async () => (await send(i, 'GET', 'cluster')).members[i].figures.snapshot_index > state.applied_index,
    );
    expect(await cluster.kill(i, 'SIGTERM')).toBe(0);
    start(i, program);
    await until('the restarted member', async () => Array.isArray(await send(i, 'GET', 'services')));
    await allAreBack();
    if (i > 0) await expectOldStatus();
    await until('the transfer', async () => (await send(i, 'PUT', `cluster/leader/node-${i + 1}`)) === '');
    await loadGoesOn();
  }
  await until('the latest level', async () => (await send(0, 'GET', 'cluster')).feature_level === latestLevel);
  const versions = (await send(0, 'GET', 'cluster')).members.map((member: Rest.MemberStatus) => member.version);
  expect(versions).toEqual(members.map(() => version));

  // When an instance without heartbeats is unhealthy, the others would be too if their heartbeats did not count.
  const written = await writes.stop();
  await send(0, 'POST', 'services', registration('silent', 'a', { ttl }));
  await until('both watches to show the silent instance as unhealthy', () =>
    watched.every((seen) => seen.filter((event) => event === 'silent 1.0.0').length >= 2),
  );
  const expected = Array.from({ length: written }, (_, count) => `load 2.0.${count}`);
  for (const seen of watched) expect(seen).toEqual([...expected, 'silent 1.0.0', 'silent 1.0.0']);
  expect(await apps()).toEqual(before);
  await queries.stop();
  await companions.expectWorking();

  const locked = await commandOf(projectDirectory, ['lock', 'job', '--', process.execPath, '-p', '6*7'], asOperator);
  expect(locked).toBe('42\n');
  await send(0, 'PUT', 'kv/greeting', { text: 'hello' });
  expect(await send(1, 'GET', 'kv/greeting?raw')).toEqual({ text: 'hello' });
  const opening = { kind: 'kubernetes', holder: 'sync', holder_id: 'h'.repeat(24) };
  const { lease_id } = await send(1, 'PUT', 'sources/pods', opening);
  const put = [registration('pod', 'pods-a')];
  expect((await send(2, 'POST', 'sources/pods/changes', { lease_id, put, in_sync: true })).refused).toEqual([]);
  for (const client of clients) expect((await client.getService('pod')).status).toBe('up');
}
