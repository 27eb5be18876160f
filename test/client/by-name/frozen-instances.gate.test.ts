import type { ServerResponse } from 'node:http';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { sleep, systemFacilities } from '../../../src/client/calls/facilities.ts';
import { fetchByName } from '../../../src/client/index.ts';
import { billing, post, textOf } from './billing.ts';

const askEveryMs = 1_000;

// A waiting attempt asks once a second whether it must move on. These tests shorten that time.
beforeEach(() => {
  const { after } = systemFacilities;
  vi.spyOn(systemFacilities, 'after').mockImplementation((delayMs, callback) =>
    after(delayMs === askEveryMs ? 20 : delayMs, callback),
  );
});
afterEach(() => void vi.restoreAllMocks());

const shortTtl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 600 };

/** The instance `first` holds its responses until `finish`. Its heartbeats end with `untilHeld`, as at a freeze. */
async function holding(more: object = {}) {
  const held: ServerResponse[] = [];
  const hold = (response: ServerResponse) => held.push(response);
  const service = await billing(hold);
  await service.add('first', hold, more);
  const heartbeats = setInterval(() => service.client.heartbeat({ name: 'billing', id: 'first' }).catch(() => {}), 200);
  onTestFinished(() => clearInterval(heartbeats));
  const untilHeld = async (count = 1) => {
    await expect.poll(() => held.length).toBe(count);
    clearInterval(heartbeats);
  };
  const untilUnhealthy = () =>
    expect
      .poll(async () => (await service.client.getInstances('billing')).find(({ id }) => id === 'first')?.status)
      .toBe('unhealthy');
  /** Responds after the waiting attempts have had many chances to move on. */
  const finish = async () => {
    for (let question = 0; question < 15; question++) await sleep(systemFacilities, askEveryMs);
    for (const response of held) response.end('first');
  };
  return { ...service, held, untilHeld, untilUnhealthy, finish };
}

test('safe calls leave an instance that has become unhealthy, and a POST stays there', async () => {
  const { call, seen, held, untilHeld, client, add } = await holding({ ttl: shortTtl });
  await client.deregister({ name: 'billing', id: 'second' });
  const keyed = { ...post, headers: { 'idempotency-key': '7' } };
  const safe = [{}, keyed, { signal: new AbortController().signal }, { attemptTimeoutMs: 600_000 }];
  const moved = safe.map((init) => textOf(call('http://billing/', init)));
  const payment = textOf(call('http://billing/pay', post));
  await untilHeld(5);
  await add('second', (response) => response.end('second'));
  expect(await Promise.all(moved)).toEqual(['second', 'second', 'second', 'second']);
  for (const response of held) response.end('first');
  expect(await payment).toBe('first');
  expect(seen.filter((each) => 'url' in each && each.url === '/pay')).toHaveLength(1);
});

test('a call leaves an unhealthy instance that drains, although the filter hides it', async () => {
  const { client, untilHeld } = await holding({ ttl: shortTtl });
  const call = fetchByName(client, { zone: 'first', filters: { billing: { status: 'up' } } });
  const answer = textOf(call('http://billing/'));
  await untilHeld();
  await client.setMaintenance({ name: 'billing', id: 'first', draining: true });
  expect(await answer).toBe('second');
});

test('a call waits while no other instance works, and leaves its expired instance for a new one', async () => {
  const { client, call, add, untilHeld } = await holding({ ttl: { ...shortTtl, remove_after: 3 } });
  await client.deregister({ name: 'billing', id: 'second' });
  const answer = textOf(call('http://billing/'));
  await untilHeld();
  await expect.poll(() => client.getInstances('billing').catch(() => [])).toEqual([]);
  await add('third', (response) => response.end('third'));
  expect(await answer).toBe('third');
});

test('a slow response of the only instance arrives although that instance is unhealthy', async () => {
  const { client, call, untilHeld, untilUnhealthy, finish } = await holding({ ttl: shortTtl });
  await client.deregister({ name: 'billing', id: 'second' });
  const answer = textOf(call('http://billing/'));
  await untilHeld();
  await untilUnhealthy();
  await finish();
  expect(await answer).toBe('first');
});

type Scene = Awaited<ReturnType<typeof holding>>;

test.each<[string, (scene: Scene) => unknown]>([
  ['is healthy', () => {}],
  ['drains', ({ client }) => client.setMaintenance({ name: 'billing', id: 'first', draining: true })],
  ['has deregistered for its stop', ({ client }) => client.deregister({ name: 'billing', id: 'first' })],
  ['has a successor with the same id', ({ add }) => add('first', (response) => response.end('successor'))],
  ['runs while the registry is down', ({ registry }) => registry.close()],
])('a slow response arrives from an instance that %s', async (_, disturb) => {
  const scene = await holding();
  const answer = textOf(scene.call('http://billing/'));
  await scene.untilHeld();
  await disturb(scene);
  await scene.finish();
  expect(await answer).toBe('first');
});
