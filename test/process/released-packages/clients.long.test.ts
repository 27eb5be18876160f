/** The clients and the command line of the latest release, unchanged, against a member of this build. */

import { once } from 'node:events';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type * as Rest from '../../../src/client/index.ts';
import { Cluster, clusterSecret } from '../../harness/cluster.ts';
import { outputOf, runPython, startPython } from '../../harness/python.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { startGateway } from './gateway.ts';
import { buildPackage, commandOf, importFrom } from './packages.ts';

let cluster: Cluster;
let old: string;
beforeAll(async () => {
  old = await buildPackage(latestRelease);
  // The command lines send no heartbeats, and can take minutes on a busy machine.
  cluster = await Cluster.start({ nodes: 1 });
}, 300_000);
afterAll(() => cluster?.stop());

const secret = { MANIFEST_CLUSTER_SECRET: clusterSecret };
const protocols = ['rest', 'grpc'];

async function connect(protocol: string): Promise<Rest.ManifestClient> {
  const entry = protocol === 'rest' ? 'client/index.js' : 'client/grpc/index.js';
  const { ManifestClient } = await importFrom<typeof Rest>(old, entry);
  const client = new ManifestClient(protocol === 'rest' ? cluster.urls : cluster.grpcAddresses);
  onTestFinished(() => client.close());
  return client;
}

test.each(protocols)('the TypeScript client works over %s', async (protocol) => {
  const client = await connect(protocol);
  const name = `from-${protocol}`;
  const key = { name, id: 'a' };
  const kept = await client.keepRegistered(registration(name, 'a', { metadata: { dependencies: ['manifest'] } }));
  const { revision: from } = await client.getService(name);
  const view = await client.follow({ services: [name] }).ready();
  expect(view.pick(name)).toMatchObject({ ...key, status: 'up' });
  await client.heartbeat(key);
  await client.waitFor([name]);
  await kept.update({ version: '2.0.0' });
  await client.setMaintenance({ ...key, weight: 5 });
  expect(await client.list({ name, version: '^2' })).toMatchObject([{ ...key, weight: 5 }]);
  for (const read of [client.catalog({}), client.search(name), client.dependencies(), client.history({})]) {
    expect(JSON.stringify(await read)).toContain(name);
  }
  expect((await client.overview()).instances).toBeGreaterThan(0);
  await kept.stop();
  await expect(client.getService(name)).rejects.toMatchObject({ code: 'service_not_found' });
  const events: string[] = [];
  for await (const { type } of client.watch({ services: [name], from })) {
    if (type !== 'progress') events.push(type);
    if (type === 'deregistered') break;
  }
  expect(events).toEqual(['updated', 'updated', 'deregistered']);
});

test('the Python client works', async () => {
  const program = `import sys
from chora_manifest_client import CachedRegistry, ManifestClient, ServiceNotFoundError
client, name = ManifestClient(sys.argv[1]), sys.argv[2]
with client.registered(name, "1.0.0", {"REST": "http://127.0.0.1:9"}, instance_id="a"):
    client.heartbeat(name, "a")
    print(client.get_service(name)["status"])
    with client.watch(service=name, initial=True) as events:
        print(next(iter(events)).type)
try:
    client.get_service(name)
except ServiceNotFoundError:
    print("gone")`;
  const env = { PYTHONPATH: join(old, 'clients/python/src') };
  expect(await runPython(['-c', program, cluster.url(0), 'python'], env)).toBe('up\ncurrent\ngone\n');
});

test('the command line works', async () => {
  const name = 'from-command';
  const run = (line: string, env = {}) => commandOf(old, line.split(' '), { MANIFEST_URL: cluster.url(0), ...env });
  await run(`register ${name} --id a --version 1.0.0 --interface REST=http://127.0.0.1:9`);
  await run(`wait ${name}`);
  for (const line of ['list', `get ${name}`, 'graph']) expect(await run(line)).toContain(name);
  expect(await run('status')).toContain('node-1');
  await run(`update ${name} a --version 2.0.0`);
  await run(`drain ${name} a`);
  for (const line of ['services', 'history']) expect(await run(line)).toContain(name);
  expect(await run(`snapshot save ${join(cluster.directory, name)}`, secret)).toContain('node-1');
  await run(`deregister ${name} a`);
  expect(await run('list')).not.toContain(name);
});

test('the gateway works', async () => {
  const url = await startGateway(old, cluster.grpcAddresses);
  const name = 'from-gateway';
  expect((await call(url, 'POST', '/v1/services', registration(name, 'a'))).status).toBe(201);
  expect((await call(url, 'PUT', `/v1/services/${name}/a/heartbeat`)).status).toBe(204);
  expect((await call(url, 'GET', `/v1/services?name=${name}`)).body).toMatchObject([{ id: 'a', status: 'up' }]);
});

const keptTtl = { heartbeat_interval: 1, unhealthy_after: 120, remove_after: 3_600 };

/** Registers the instance `silent`, which sends no heartbeat, and so stays `unknown` after a restart. */
async function registerSilent(name: string): Promise<void> {
  const record = registration(name, 'silent', { ttl: { ...keptTtl, heartbeat_interval: 60, unhealthy_after: 600 } });
  expect((await call(cluster.url(0), 'POST', '/v1/services', record)).status).toBe(201);
}

/** Restarts the cluster, and checks that `silent` is only presumed to be up. */
async function restart(name: string): Promise<void> {
  await cluster.kill(0);
  cluster.startMember(0);
  await cluster.ready();
  const { body } = await call(cluster.url(0), 'GET', `/v1/services?name=${name}`);
  expect(body).toContainEqual(expect.objectContaining({ id: 'silent', status: 'unknown', presumed: 'up' }));
}

test.each(protocols)('the TypeScript client continues over %s after a restart', async (protocol) => {
  const client = await connect(protocol);
  const name = `restart-${protocol}`;
  await registerSilent(name);
  const kept = await client.keepRegistered(registration(name, 'kept', { ttl: keptTtl }), { onFailure() {} });
  const view = await client.follow({ services: [name] }).ready();
  await restart(name);
  const statusesIn = (records: readonly Rest.InstanceRecord[]) =>
    records.map(({ id, status }) => `${id} ${status}`).sort();
  const expected = ['kept up', 'silent unknown'];
  await expect.poll(() => statusesIn(view.get(name)), { timeout: 60_000 }).toEqual(expected);
  expect(statusesIn(await client.list({ name }))).toEqual(expected);
  await kept.stop();
  expect((await client.getService(name)).id).toBe('silent');
  await expect.poll(() => view.pick(name)?.id).toBe('silent');
});

test('the Python client continues after a restart', async () => {
  const program = `import sys, time
from chora_manifest_client import CachedRegistry, ManifestClient
client, name = ManifestClient(sys.argv[1]), sys.argv[2]
cache = CachedRegistry(client)
def statuses(records):
    return sorted(record["id"] + " " + record["status"] for record in records)
with client.registered(name, "1.0.0", {"REST": "http://127.0.0.1:9"}, instance_id="kept", ttl=${JSON.stringify(keptTtl)}):
    print(", ".join(statuses(cache.get_instances(name))))
    sys.stdin.read()
    deadline = time.monotonic() + 60
    while statuses(cache.get_instances(name)) != ["kept up", "silent unknown"] and time.monotonic() < deadline:
        time.sleep(0.1)
    print(", ".join(statuses(cache.get_instances(name))))
    print(", ".join(statuses(client.get_instances(name))))
print(client.get_service(name)["id"])`;
  const name = 'restart-python';
  await registerSilent(name);
  const env = { PYTHONPATH: join(old, 'clients/python/src') };
  const child = startPython(['-c', program, cluster.url(0), name], env);
  onTestFinished(() => void child.kill('SIGKILL'));
  const output = outputOf(child, 'the Python program');
  await Promise.race([once(child.stdout, 'data'), output]);
  await restart(name);
  child.stdin.end();
  expect(await output).toBe(`kept up, silent up\n${'kept up, silent unknown\n'.repeat(2)}silent\n`);
});
