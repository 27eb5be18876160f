import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type ClientName, clientNames, Driver, type Task } from '../client-cases/drivers.ts';
import { Cluster } from '../harness/cluster.ts';
import { call, registration } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';

/** The programs of `test/client-cases/` against real members. They run with `http_proxy` set. */

const path = '/v1/services/web/web-1';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start();
});
afterAll(() => cluster.stop());

/** Repeats the request until it gets this status: the cluster may have no leader. */
const until = (url: string, method: 'GET' | 'DELETE', status: number) =>
  waitFor(
    async () => {
      const response = await call(url, method, path, undefined, { timeoutMs: 1_000 }).catch(() => null);
      return response?.status === status ? response : undefined;
    },
    { timeoutMs: 60_000, what: `${method} to return ${status}` },
  );

test.each(clientNames)(
  'the %s client stays registered after another process, a hanging leader and a loss of all data',
  async (name) => {
    const url = cluster.url(0);
    const [keeper, follower] = [
      new Driver(name, 'keep', cluster.urls, 2),
      new Driver(name, 'follow', cluster.urls, 10),
    ];
    onTestFinished(async () => void (await Promise.all([keeper.stop(), follower.stop()])));
    const shows = (...ids: readonly string[]) => follower.prints(`${ids}`, (line) => `${line}` === `${ids}`);
    await keeper.prints('registered');
    await shows('web-1');

    await call(url, 'POST', '/v1/services', registration('web', 'web-1', { version: '2.0.0' }));
    await keeper.prints('superseded', (line) => line === 'superseded');
    expect((await until(url, 'GET', 200)).body.version).toBe('2.0.0');

    const leader = await cluster.leader();
    const other = cluster.url((leader + 1) % cluster.members.length);
    await cluster.kill(leader, 'SIGSTOP');
    await until(other, 'DELETE', 204);
    expect((await until(other, 'GET', 200)).body.version).toBe('1.0.0');

    for (const [i, { dataDirectory }] of cluster.members.entries()) {
      await cluster.kill(i);
      rmSync(dataDirectory, { recursive: true });
    }
    for (const i of cluster.members.keys()) cluster.startMember(i);
    await cluster.ready();
    await until(url, 'GET', 200);
    await call(url, 'POST', '/v1/services', registration('web', 'web-2'));
    await shows('web-1', 'web-2');

    await call(url, 'DELETE', '/v1/services/web/web-2');
    await keeper.stop();
    expect((await call(url, 'GET', path)).status).toBe(404);
  },
);

/** Pipelines requests behind watches, which never end, until the member has no place for another request. */
async function overload(url: string): Promise<void> {
  const { host, hostname, port } = new URL(url);
  const get = (target: string) => `GET ${target} HTTP/1.1\r\nhost: ${host}\r\n\r\n`;
  const requests = get('/v1/watch') + get('/v1/catalog').repeat(8);
  const sockets: Socket[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  while ((await call(url, 'GET', path)).status !== 503) {
    // Few rounds: on a busy machine, many would take so long that the first connections are closed again.
    const more = Array.from({ length: 250 }, () => connect(Number(port), hostname).on('error', () => {}));
    sockets.push(...more);
    for (const socket of more) socket.write(requests);
    await Promise.all(more.map((socket) => once(socket, 'data')));
  }
}

/** Each run has its own member: the overload ends after 30 s, when the member closes connections that do not read. */
async function runUnderOverload(name: ClientName, task: Task) {
  // The only member, so that the clients find no other one.
  const alone = await Cluster.start({ nodes: 1 });
  onTestFinished(() => alone.stop());
  await overload(alone.url(0));
  const startMs = performance.now();
  const driver = new Driver(name, task, alone.urls, 20);
  onTestFinished(() => driver.stop());
  const result = await driver.prints('the result');
  const durationMs = performance.now() - startMs;
  const { body } = await call(alone.url(0), 'GET', '/v1/metrics');
  const counter = /^manifest_http_requests_total\{endpoint="\/v1\/services",method="GET",status="503"\} (\d+)/m;
  return { result, durationMs, requests: Number(counter.exec(body)?.[1] ?? 0) };
}

describe.each(clientNames)('under overload, the %s client', (name) => {
  const error = { error: 'service_unavailable' };

  test('waits for the second of Retry-After before each retry', async () => {
    const { durationMs, ...run } = await runUnderOverload(name, 'list');
    expect(run).toEqual({ result: error, requests: 1 + 3 });
    expect(durationMs).toBeGreaterThan(3_000);
  });

  test('keeps its retry budget', async () => {
    expect(await runUnderOverload(name, 'burst')).toMatchObject({
      result: Array(30).fill(error),
      requests: 30 + 10,
    });
  });
});
