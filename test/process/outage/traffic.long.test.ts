/**
 * Five callers send requests to 20 servers while the registry fails and recovers. They also call a second service,
 * which has the servers that must lose their traffic. Those servers stop only their heartbeats, so that they can still
 * count requests.
 *
 * The callers are HAProxy, Traefik with `strictChecks=passing`, a gRPC client with `xds:///` and both client libraries.
 * The test stops the majority of the members for 70 s, and then restarts all members twice. No request may fail, and no
 * server may get more than twice its share in any second. In a second service, an instance that stops its heartbeats
 * during the outage must lose its traffic within its `unhealthy_after` after the recovery, with 5 s for the callers to
 * notice. An instance that was unhealthy before must get no request.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type Caller, isFailure } from '../xds/callers.ts';
import { reaches } from '../xds/setting.ts';
import { callerStarts } from './callers.ts';
import { type CountingServer, type ReceivedRequest, startServer } from './servers.ts';

const webIds = Array.from({ length: 20 }, (_, i) => `web-${i + 1}`);
const callerNames = Object.keys(callerStarts);

/** All callers take the servers in turn, so a share of five requests a second is enough to rule out chance. */
const requestsPerSecond = 100;
const roundsPerSecond = 5;

/** No instance is removed during the test, so only its status can end its traffic. */
const shortTtl = { heartbeat_interval: 2, unhealthy_after: 15, remove_after: 3_600 };

/** The proxies ask once a second, the other callers have to connect again, and the machine can be busy. */
const noticeMs = 5_000;

let cluster: Cluster;
let dnsPorts: number[];
let survivor = 0;
let isRunning = true;
const servers: CountingServer[] = [];
const dead = new Set<string>();
const callers: Caller[] = [];
const loops: Promise<unknown>[] = [];
const received: ReceivedRequest[] = [];
const failures: string[] = [];

const members = [0, 1, 2];
const startMember = (i: number) => cluster.startMember(i, { MANIFEST_DNS_PORT: String(dnsPorts[i]) });
const write = (...request: ['POST' | 'PUT', string, object?]) => call(cluster.url(survivor), ...request);
const statusesOf = async (name: string): Promise<string[]> =>
  (await call(cluster.url(survivor), 'GET', `/v1/services?name=${name}`)).body.map(
    ({ status }: { status: string }) => status,
  );

/**
 * Sends heartbeats on a fixed schedule, as a shell script or a client of Consul does. Manifest's clients repeat a failed
 * heartbeat at once, so their instances would all return together, and hide an uneven recovery.
 */
async function keepBeating({ name, id }: { name: string; id: string }, everyMs: number, delayMs = 0): Promise<void> {
  for (await sleep(delayMs); isRunning && !dead.has(id); await sleep(everyMs)) {
    void write('PUT', `/v1/services/${name}/${id}/heartbeat`).catch(() => {});
  }
}

async function startServers(): Promise<void> {
  const ports = await freePorts(2);
  const start = async (name: string, id: string, more: object = {}) => {
    const server = await startServer(id, `127.0.1.${servers.length + 1}`, ports, received);
    servers.push(server);
    return registration(name, id, { interfaces: server.interfaces, ...more });
  };
  const register = async (record: object) => expect((await write('POST', '/v1/services', record)).status).toBe(201);
  await register(await start('jobs', 'was-unhealthy', { ttl: { ...shortTtl, unhealthy_after: 5 } }));
  const probed = { permanent: true, checks: [{ type: 'http', target: '/health', interval: 10 }] };
  for (const id of webIds.slice(0, 5)) await register(await start('web', id, probed));
  for (const [i, id] of webIds.slice(5).entries()) {
    await register(await start('web', id));
    void keepBeating({ name: 'web', id }, 10_000, (10_000 * i) / 15);
  }
  await register(await start('jobs', 'stays'));
  void keepBeating({ name: 'jobs', id: 'stays' }, 10_000);
  const hasFailed = async () => (await statusesOf('jobs')).includes('unhealthy') || undefined;
  await waitFor(hasFailed, { timeoutMs: 60_000, everyMs: 200, what: 'an unhealthy instance' });
  await register(await start('jobs', 'dies', { ttl: shortTtl }));
  void keepBeating({ name: 'jobs', id: 'dies' }, 1_000 * shortTtl.heartbeat_interval);
}

async function keepCalling(name: string, caller: Caller): Promise<void> {
  while (isRunning) {
    const pause = sleep(1_000 / roundsPerSecond);
    const outcomes = [
      ...(await caller.call('web', requestsPerSecond / roundsPerSecond)),
      ...(await caller.call('jobs', 3)),
    ];
    failures.push(...outcomes.filter(isFailure).map((failure) => `${name} ${failure}`));
    await pause;
  }
}

/** Begins a new count of the requests and failures. */
function startCount(): void {
  received.length = 0;
  failures.length = 0;
}

/** Waits until all instances of `web` are `up`, and each caller has sent requests for three more seconds. */
async function untilRecovered(): Promise<void> {
  await expect.poll(() => statusesOf('web'), { timeout: 90_000, interval: 500 }).toEqual(webIds.map(() => 'up'));
  const first = received.length;
  const fewest = () =>
    Math.min(...callerNames.map((name) => received.slice(first).filter(({ caller }) => caller === name).length));
  await expect.poll(fewest, { timeout: 60_000, interval: 500 }).toBeGreaterThan(3 * requestsPerSecond);
}

/** Describes each second in which a server got more than twice its share of one caller's requests. */
function overloads(): string[] {
  const beginMs = received[0]?.atMs ?? 0;
  const seconds = new Map<string, string[]>();
  for (const { caller, server, atMs } of received.filter(({ server }) => webIds.includes(server))) {
    const key = `${caller} in second ${Math.floor((atMs - beginMs) / 1_000)}`;
    seconds.set(key, [...(seconds.get(key) ?? []), server]);
  }
  return [...seconds].flatMap(([key, reached]) => {
    const most = Math.max(...webIds.map((id) => reached.filter((server) => server === id).length));
    // A second in which the machine stalls has too few requests to divide them evenly.
    const share = Math.max(reached.length, requestsPerSecond) / webIds.length;
    return most > 2 * share ? [`${key}: one server got ${most} of ${reached.length} requests`] : [];
  });
}

function callersOf(id: string, afterMs = 0): string[] {
  const requests = received.filter(({ server, atMs }) => server === id && atMs > afterMs);
  return callerNames.filter((name) => requests.some(({ caller }) => caller === name));
}

function expectEvenTraffic(): void {
  expect.soft([...new Set(failures)], `${failures.length} failed requests`).toEqual([]);
  expect.soft(overloads()).toEqual([]);
  expect.soft(callersOf('was-unhealthy'), 'callers of the instance that was unhealthy').toEqual([]);
}

describe.skipIf(!toolPath('haproxy') || !toolPath('traefik'))('HAProxy, Traefik, xDS and both clients', () => {
  beforeAll(async () => {
    dnsPorts = await freePorts(members.length);
    cluster = await Cluster.start({ hasDefaultTimers: true, manual: true });
    for (const i of members) startMember(i);
    await cluster.ready();
    survivor = ((await cluster.leader()) + 1) % members.length;
    await startServers();
    for (const [name, start] of Object.entries(callerStarts)) {
      const caller = await start({ cluster, dnsPorts, survivor, services: ['web', 'jobs'] });
      callers.push(caller);
      await reaches(caller, 'web', webIds, true);
      await reaches(caller, 'jobs', ['stays', 'dies'], true);
      loops.push(keepCalling(name, caller).catch((error) => failures.push(`${name} failed: ${error}`)));
    }
  }, 240_000);

  afterAll(async () => {
    isRunning = false;
    await Promise.all(loops);
    await Promise.all(callers.map((caller) => caller.close()));
    for (const server of servers) server.close();
    await cluster?.stop();
  });

  test('keep their servers when the majority returns after 70 s, and drop the server that died meanwhile', async () => {
    startCount();
    const majority = members.filter((i) => i !== survivor);
    await Promise.all(majority.map((i) => cluster.kill(i)));
    dead.add('dies');
    // After 60 s without a leader, the next leader makes every instance `unknown`.
    await sleep(70_000);
    for (const i of majority) startMember(i);
    await cluster.leader(60_000);
    const goneAtMs = performance.now() + 1_000 * shortTtl.unhealthy_after + noticeMs;
    await sleep(goneAtMs - performance.now());
    await untilRecovered();
    expectEvenTraffic();
    expect.soft(callersOf('dies')).toEqual(callerNames);
    expect.soft(callersOf('dies', goneAtMs), 'late callers of the server that died').toEqual([]);
  });

  // Traefik retries ever more slowly, so it sees the recovery only after a short outage. By default, HAProxy drops all
  // servers after 30 s without a DNS response.
  test.each([0, 35])('keep their servers when all members stop, and start again after %i s', async (seconds) => {
    startCount();
    await Promise.all(members.map((i) => cluster.kill(i)));
    await sleep(1_000 * seconds);
    for (const i of members) startMember(i);
    await cluster.ready();
    await untilRecovered();
    expectEvenTraffic();
    expect.soft(callersOf('dies'), 'callers of the server that died').toEqual([]);
  });
});
