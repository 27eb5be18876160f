import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { packetsOf, RestConnection } from '../../scripts/bench/load/rest-connection.ts';
import { climb } from '../../scripts/bench/scenarios/overload.ts';

test.each([5_000, 20_000, 100_000])('the curve reaches twice a capacity of %i', async (capacity) => {
  const steps = await climb(8_000, async (offered) => ({ offered, answered: Math.min(offered, capacity) }));
  expect(steps.at(-1)?.offered).toBeGreaterThanOrEqual(2 * capacity);
  expect(steps.at(-1)?.toPeak).toBe(1);
});

test.each([4_000, 16_000])('the curve shows a collapse above %i a second', async (capacity) => {
  const steps = await climb(8_000, async (offered) => ({
    offered,
    answered: offered > capacity ? capacity / 10 : offered,
  }));
  expect(steps.at(-1)?.toPeak).toBe(0.1);
});

test('a REST connection sends one request at a time, and distinguishes refusals from successes', async () => {
  const server = createServer(({ url }, response) => {
    response.statusCode = url === '/2' ? 503 : 200;
    response.end('body');
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const heard: unknown[] = [];
  const connection = new RestConnection(
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
    (_connection, id, bytes) => heard.push({ id, bytes }),
    (error) => heard.push(error),
  );
  onTestFinished(() => connection.close());
  const packetOf = packetsOf({ kind: 'rest', method: 'PUT', path: '/#', body: null });
  const ids = [1, 2, 3].map((number) => connection.open(packetOf(number)));
  expect(connection.unsent).toBe(2);
  await expect.poll(() => heard).toEqual([4, -1, 4].map((bytes, i) => ({ id: ids[i], bytes })));
});
