import { afterEach, beforeEach, expect, test } from 'vitest';
import { Channel } from '../../../src/client/grpc/channel.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { extensionOf } from '../../../src/member/leases/lease-extension.ts';
import { LeaseGuard } from '../../../src/server/gateway/lease-guard.ts';
import { Backlog } from '../../../src/shared/base/runtime/backlog.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { useVirtualTime } from '../../virtual-time.ts';

useVirtualTime();

const tickMs = 200;
const ttl = { heartbeat_interval: 2, unhealthy_after: 6, remove_after: 600 };
const options = { authToken: 'of-services', client: 'fleet' };

let registry: TestRegistry;
let client: ManifestClient;
let channel: Channel;
let backlog: Backlog;
let guard: LeaseGuard;
let nowMs: number;
let calls: Promise<unknown>[];

beforeEach(async () => {
  registry = await startTestRegistry({ authToken: options.authToken });
  client = new ManifestClient(registry.url, { discover: false, authToken: options.authToken });
  channel = new Channel(registry.grpcAddress);
  [backlog, nowMs, calls] = [new Backlog(), 0, []];
  guard = new LeaseGuard(backlog, { monotonicMs: () => nowMs }, <Response>(...request: Parameters<Channel['call']>) => {
    const response = channel.call<Response>(...request);
    calls.push(response.catch(() => {}));
    return response;
  });
});

afterEach(async () => {
  client.close();
  channel.close();
  await registry.close();
});

async function register(id: string, through: typeof options | null = options) {
  await client.register({ name: 'web', id, version: '1.0.0', interfaces: { CLI: 'web' }, ttl });
  if (through) guard.renewed({ name: 'web', id }, through);
}

/** Moves the clocks of the gateway and the member together. `advance` adds 200 ms by itself. */
async function pass(durationMs: number, eachTick = () => {}) {
  for (const untilMs = nowMs + durationMs; nowMs < untilMs;) {
    nowMs += tickMs;
    await registry.advance(0);
    backlog.tick(tickMs);
    eachTick();
    guard.tick();
    await Promise.all(calls);
  }
}

const statuses = async () =>
  Object.fromEntries((await client.getInstances('web')).map(({ id, status }) => [id, status]));

test('a gateway whose heartbeats wait slows the clock for its own leases only, and the status names it', async () => {
  await register('behind');
  await register('elsewhere', null);
  const leave = backlog.enter('fleet');
  await pass(20_000);
  expect(await statuses()).toEqual({ behind: 'up', elsewhere: 'unhealthy' });
  expect((await client.history({ services: ['web'], instance_id: 'behind' })).changes).toHaveLength(1);
  expect((await channel.call<{ findings: unknown }>('Status', {})).findings).toMatchObject([
    { code: 'gateway-slow', message: expect.stringContaining('127.0.0.1') },
  ]);
  leave();
  await pass(12_000);
  expect(await statuses()).toEqual({ behind: 'unhealthy', elsewhere: 'unhealthy' });
});

test('a gateway that keeps up sends nothing, and a short delay extends no lease', async () => {
  await register('dead');
  await pass(3_000);
  expect(calls).toEqual([]);
  const leave = backlog.enter('fleet');
  await pass(1_000);
  leave();
  await pass(3_000);
  expect(calls).not.toEqual([]);
  expect(await statuses()).toEqual({ dead: 'unhealthy' });
});

test('a starved gateway extends its leases even if it needs more than a second to send a call', async () => {
  const sendingMs = 1_200;
  const unsent: { atMs: number; send: () => void }[] = [];
  guard = new LeaseGuard(backlog, { monotonicMs: () => nowMs }, (method, request, { timeoutMs = 0, ...rest }) => {
    // The first attempt of a call gets half of its time.
    if (timeoutMs / 2 < sendingMs) return Promise.reject(new RegistryError('service_unavailable', 'Too late.'));
    return new Promise((resolve) => {
      const send = () => calls.push(channel.call<never>(method, request, rest).then(resolve));
      unsent.push({ atMs: nowMs + sendingMs, send });
    });
  });
  await register('behind');
  backlog.enter('fleet');
  // The gateway's timer runs only every 600 ms.
  while (nowMs < 20_000) {
    nowMs += 600;
    await registry.advance(400);
    backlog.tick(600);
    while (unsent[0] && unsent[0].atMs <= nowMs) unsent.shift()?.send();
    guard.tick();
    await Promise.all(calls);
  }
  expect((await client.history({ services: ['web'] })).changes).toHaveLength(1);
});

test('an instance that has expired does not come back', async () => {
  await register('dead');
  await registry.advance(7_000);
  backlog.enter('fleet');
  await pass(10_000);
  expect(await statuses()).toEqual({ dead: 'unhealthy' });
  expect(calls).toHaveLength(1);
});

test('a heartbeat that the gateway has to refuse keeps its instance up', async () => {
  await register('refused');
  await pass(15_000, () => nowMs % 2_000 === 0 && guard.seen({ name: 'web', id: 'refused' }, options));
  expect(await statuses()).toEqual({ refused: 'up' });
});

test('a gateway protects a lease from its first heartbeat on, although it never sees a response', async () => {
  await register('known');
  await register('new', null);
  const target = { name: 'web', id: 'new' };
  guard.seen(target, options);
  await guard.forwarding([target], options, Promise.reject(new Error('The client has gone.'))).catch(() => {});
  backlog.enter('fleet');
  await pass(15_000);
  expect(await statuses()).toEqual({ known: 'up', new: 'up' });
});

test('heartbeats that a member refuses, or whose token is unknown, are no delay of the gateway', async () => {
  await register('known');
  const [refused, foreign] = [
    { name: 'other', id: 'refused' },
    { name: 'web', id: 'foreign' },
  ];
  for (let i = 0; i < 3; i++) {
    guard.seen(refused, options);
    await guard.forwarding([refused], options, Promise.reject(new RegistryError('forbidden', 'No.'))).catch(() => {});
    guard.seen(foreign, { authToken: 'wrong' });
    await pass(2_000);
  }
  expect(calls).toEqual([]);
});

test('an extension needs the right to send heartbeats', async () => {
  await register('foreign', { ...options, authToken: 'wrong' });
  backlog.enter('fleet');
  await pass(8_000);
  expect(await statuses()).toEqual({ foreign: 'unhealthy' });
  expect(calls).toHaveLength(1);
});

test('a heartbeat that is on its way to a member is no delay', async () => {
  await register('prompt');
  for (let i = 0; i < 3; i++) {
    await pass(2_000);
    guard.seen({ name: 'web', id: 'prompt' }, options);
    await pass(400);
    guard.renewed({ name: 'web', id: 'prompt' }, options);
  }
  expect(calls).toEqual([]);
});

test.each([
  ['passing', true],
  ['warning', false],
  ['unknown', false],
] as const)('an instance whose ttl check is %s is extended: %s', (status, renews) => {
  const checks = [{ id: 'ttl', type: 'ttl', target: '', interval: 2, timeout: 2 }];
  const instance = { registration: { ttl, checks }, checks: [{ status }], leaseRenewedAtMs: 0 } as unknown as Instance;
  expect(extensionOf(instance, { name: 'web', id: 'a', silent_ms: 0, delay_ms: 4_000 }, 4_000).renews).toBe(renews);
});

test('a call for extensions leaves a hanging member before a short lease ends', async () => {
  const limitsMs: (number | undefined)[] = [];
  guard = new LeaseGuard(backlog, { monotonicMs: () => nowMs }, (_method, _request, { timeoutMs }) => {
    limitsMs.push(timeoutMs);
    return new Promise(() => {});
  });
  await register('waiting');
  guard.seen({ name: 'web', id: 'waiting' }, options);
  backlog.enter('fleet');
  await pass(2_400);
  expect(limitsMs).toEqual([2_000, 2_000]);
});

test('a heartbeat that waits for a hanging member keeps its instance up, but only while it waits', async () => {
  await register('waiting', null);
  const [record] = await client.getInstances('web');
  guard.renewed({ name: 'web', id: 'waiting', lease_id: record?.lease_id }, options);
  await pass(2_000);
  const target = { name: 'web', id: 'waiting' };
  let giveUp = () => {};
  guard.seen(target, options);
  const forwarded = guard.forwarding(
    [target],
    options,
    new Promise<void>((resolve) => {
      giveUp = resolve;
    }),
  );
  await pass(8_000);
  expect(await statuses()).toEqual({ waiting: 'up' });
  giveUp();
  await forwarded;
  await pass(12_000);
  expect(await statuses()).toEqual({ waiting: 'unhealthy' });
});
