import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type ClientName, clientNames, Driver, type Task } from '../../client-cases/drivers.ts';
import { Cluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';

/** The programs of `test/client-cases/` against real members. They run with `http_proxy` set. */

const path = '/v1/services/web/web-1';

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
  const alone = await Cluster.start({ hasDefaultTimers: true, nodes: 1 });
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
