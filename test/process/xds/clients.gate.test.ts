/**
 * These tests run three stock gRPC clients with the files that `chora-manifest xds-bootstrap` prints: Python's grpcio,
 * `@grpc/grpc-js-xds`, and grpcurl for Go. grpcurl makes only one call in each process, so only the other two clients
 * test weights, the move to another member, and the loss of the registry's data.
 */

import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { WatcherRecord } from '../../../src/shared/model/overview.ts';
import { Cluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { type Backend, type Behaviour, startBackend } from './backend.ts';
import { type Caller, grpcio, grpcJs, grpcurl, type StockClient } from './callers.ts';
import { bootstrapFile, reaches, timeoutMs } from './setting.ts';
import { SteadyCalls } from './steady-calls.ts';

/** Stock gRPC clients in the region `eu`, against three members. */

let cluster: Cluster;
let a: Backend;
let b: Backend;
let c: Backend;
const callers = new Map<StockClient, Caller>();

/** These clients keep their stream open. */
const lastingClients = [grpcio, grpcJs].filter(({ isAvailable }) => isAvailable);
const callerOf = (client: StockClient) => callers.get(client) as Caller;

/** The gRPC release in grpcurl reads neither a list of addresses nor further servers, so it gets one member. */
async function startGrpcurl(member: number): Promise<Caller> {
  return grpcurl.start(await bootstrapFile(cluster, '--region', 'eu', '--server', cluster.grpcAddresses[member] ?? ''));
}

beforeAll(async () => {
  cluster = await Cluster.start();
  [a, b, c] = [await startBackend('a'), await startBackend('b'), await startBackend('c')];
  const knowsAll = async () => (await cluster.status(0)).members.every(({ grpc_address }) => grpc_address) || undefined;
  await waitFor(knowsAll, { timeoutMs, what: 'the addresses of all members' });
  const file = await bootstrapFile(cluster, '--region', 'eu', '--url', cluster.url(0));
  for (const client of lastingClients) callers.set(client, client.start(file));
  callers.set(grpcurl, await startGrpcurl(1));
});

afterAll(async () => {
  for (const caller of callers.values()) await caller.close();
  for (const backend of [a, b, c]) backend?.kill();
  await cluster.stop();
});

const runningMembers = () => [0, 1, 2].filter((member) => cluster.isRunning(member));

/** Repeats the request during an election, and returns when every running member has applied it. */
async function write(method: 'POST' | 'PATCH' | 'DELETE', path: string, body?: object): Promise<void> {
  const succeeds = async (): Promise<true> => {
    const response = await call(cluster.url(runningMembers()[0] ?? 0), method, `/v1/services${path}`, body);
    const isRepeatedDeletion = method === 'DELETE' && response.status === 404;
    if (response.status >= 300 && !isRepeatedDeletion) throw new Error(JSON.stringify(response.body));
    for (const member of runningMembers()) expect((await cluster.get(member, '/v1/services')).status).toBe(200);
    return true;
  };
  await waitFor(succeeds, { timeoutMs, what: `${method} ${path}` });
}

const register = (name: string, { id, address }: Backend, more: object = {}) =>
  write('POST', '', { name, id, version: '1.0.0', interfaces: { gRPC: address }, permanent: true, ...more });
const maintain = (name: string, { id }: Backend, body: object) => write('PATCH', `/${name}/${id}/maintenance`, body);
const deregister = (name: string, { id }: Backend) => write('DELETE', `/${name}/${id}`);

describe.for([
  { client: grpcio, suffix: 'python' },
  { client: grpcJs, suffix: 'node' },
  { client: grpcurl, suffix: 'go' },
])('$client.title', ({ client, suffix }) => {
  const check = test.skipIf(!client.isAvailable);
  const callsReach = (name: string, ...ids: string[]) => reaches(callerOf(client), name, ids);

  check('calls a draining instance only if no other instance is up', async () => {
    const name = `drained-${suffix}`;
    for (const backend of [a, b]) await register(name, backend);
    await callsReach(name, 'a', 'b');
    await maintain(name, a, { draining: true });
    await callsReach(name, 'b');
    await deregister(name, b);
    await callsReach(name, 'a');
  });

  check('prefers its own region, and uses another region while its own has no instance', async () => {
    const name = `regional-${suffix}`;
    await register(name, a, { metadata: { region: 'eu' } });
    await register(name, b, { metadata: { region: 'us' } });
    await callsReach(name, 'a');
    await deregister(name, a);
    await callsReach(name, 'b');
    await register(name, c, { metadata: { region: 'eu' } });
    await callsReach(name, 'c');
  });

  check('selects a version, a tag or an environment by name', async () => {
    const name = `selected-${suffix}`;
    await register(name, a, { version: '1.4.0', metadata: { tags: ['blue'], environment: 'staging' } });
    await register(name, b, { version: '2.0.0', metadata: { tags: ['blue'], environment: 'production' } });
    await register(name, c, { version: '2.1.3', metadata: { tags: ['green'], environment: 'production' } });
    await callsReach(`v1.staging.${name}`, 'a');
    await callsReach(`v2-1.${name}`, 'c');
    await callsReach(`green.${name}`, 'c');
    await callsReach(`staging.${name}`, 'a');
    await callsReach(`blue.v2.${name}`, 'b');
  });

  check("follows the service's leader", async () => {
    const name = `elected-${suffix}`;
    for (const backend of [a, b]) await register(name, backend, { candidate: true, permanent: false });
    await callsReach(`leader.${name}`, 'a');
    await deregister(name, a);
    await callsReach(`leader.${name}`, 'b');
  });

  // The only call of a grpcurl process goes to the server that connects first, whatever its weight is.
  if (client === grpcurl) return;

  check('shares its calls 3 to 1 between the weights 300 and 100', async () => {
    const name = `weighted-${suffix}`;
    for (const backend of [a, b]) await register(name, backend);
    await maintain(name, a, { weight: 300 });
    await callsReach(name, 'a', 'b');
    const outcomes = await callerOf(client).call(name, 800);
    const callsOf = (id: string) => outcomes.filter((outcome) => outcome === id).length;
    expect(callsOf('a') + callsOf('b')).toBe(800);
    // The clients choose at random. The tolerance is six standard deviations, and equal shares would be 200 off.
    expect(Math.abs(callsOf('a') - 600)).toBeLessThan(75);
  });

  check('takes its retries and its timeout from the service, even when they change', async () => {
    const name = `policy-${suffix}`;
    const [flaky, stuck] = [await startOwnBackend('flaky', 'flaky'), await startOwnBackend('stuck', 'stuck')];
    await register(name, flaky);
    expect(await callerOf(client).call(name, 1)).toEqual([expect.stringContaining('first attempt')]);
    await register(name, flaky, { metadata: { grpc_retries: 1 } });
    await reaches(callerOf(client), name, ['flaky'], true);

    await register(`stuck-${name}`, stuck, { metadata: { grpc_timeout_ms: 200 } });
    const before = performance.now();
    expect(await callerOf(client).call(`stuck-${name}`, 1)).toEqual([expect.stringContaining('DEADLINE_EXCEEDED')]);
    // The caller's own deadline is 60 s.
    expect(performance.now() - before).toBeLessThan(30_000);
  });

  check('gets an error for an unknown service, and finds the service when it registers', async () => {
    const name = `late-${suffix}`;
    expect(await callerOf(client).call(name, 1)).toEqual([expect.stringContaining('UNAVAILABLE')]);
    await register(name, a);
    await reaches(callerOf(client), name, ['a'], true);
  });
});

function callSteadily(name: string, who: readonly Caller[]) {
  const all = who.map((caller) => new SteadyCalls(caller, name));
  const stop = async () => (await Promise.all(all.map((calls) => calls.stop()))).flat();
  onTestFinished(async () => void (await stop()));
  const reachOnly = (...backends: Backend[]) =>
    Promise.all(all.map((calls) => calls.reachOnly(backends.map(({ id }) => id))));
  return { reachOnly, stop };
}

async function startOwnBackend(id: string, behaviour?: Behaviour): Promise<Backend> {
  const backend = await startBackend(id, behaviour);
  onTestFinished(() => backend.kill());
  return backend;
}

/** Returns the members at which an xDS client watches the service. */
async function membersWithStreams(name: string): Promise<number[]> {
  const found: number[] = [];
  for (const member of runningMembers()) {
    const watchers = (await (await cluster.get(member, `/v1/services/${name}/watchers`)).json()) as WatcherRecord[];
    found.push(...watchers.filter(({ kind }) => kind === 'xds').map(() => member));
  }
  return found;
}

test("no call fails while each server is drained and replaced, and the registry's leader is killed", async () => {
  const name = 'rolling';
  const servers = [await startOwnBackend('old-1'), await startOwnBackend('old-2'), await startOwnBackend('old-3')];
  for (const server of servers) await register(name, server);
  const leader = await cluster.leader();
  const viaFollower = grpcurl.isAvailable ? [await startGrpcurl((leader + 1) % 3)] : [];
  const calls = callSteadily(name, [...lastingClients.map(callerOf), ...viaFollower]);
  await calls.reachOnly(...servers);

  const replaceOldest = async (id: string) => {
    const [old, next] = [servers.shift() as Backend, await startOwnBackend(id)];
    await maintain(name, old, { draining: true });
    await calls.reachOnly(...servers);
    old.kill();
    await deregister(name, old);
    await register(name, next);
    servers.push(next);
  };
  await replaceOldest('new-1');
  await cluster.kill(leader);
  await replaceOldest('new-2');
  await replaceOldest('new-3');
  await calls.reachOnly(...servers);
  expect(await calls.stop()).toEqual([]);

  cluster.startMember(leader);
  await cluster.ready();
});

test('no call fails while the clients move from a killed member to another member', async () => {
  const name = 'moving';
  await register(name, a);
  const calls = callSteadily(name, lastingClients.map(callerOf));
  await calls.reachOnly(a);
  const [member = -1] = await membersWithStreams(name);
  await cluster.kill(member);
  await register(name, b);
  await maintain(name, a, { draining: true });
  await calls.reachOnly(b);
  expect(await calls.stop()).toEqual([]);

  cluster.startMember(member);
  await cluster.ready();
});

test.runIf(isLongRun)(
  'after the registry has lost its data, clients keep their endpoints until the service registers again',
  async () => {
    const name = 'kept';
    await register(name, a);
    const calls = callSteadily(name, lastingClients.map(callerOf));
    await calls.reachOnly(a);

    await Promise.all(runningMembers().map((member) => cluster.kill(member)));
    await calls.reachOnly(a);
    for (const { dataDirectory } of cluster.members) rmSync(dataDirectory, { recursive: true });
    for (const member of [0, 1, 2]) cluster.startMember(member);
    await cluster.ready();
    expect((await cluster.get(0, `/v1/services/${name}`)).status).toBe(404);
    const haveReturned = async () => (await membersWithStreams(name)).length >= lastingClients.length || undefined;
    await waitFor(haveReturned, { timeoutMs, what: 'the clients to connect to the empty registry' });
    // The change of another service must not end the wait for this service.
    await register('other', c);
    await calls.reachOnly(a);

    await register(name, b);
    await calls.reachOnly(b);
    expect(await calls.stop()).toEqual([]);
  },
);
