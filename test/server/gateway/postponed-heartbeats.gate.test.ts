import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { RegistryCalls } from '../../../src/client/calls/registry-calls.ts';
import { Channel } from '../../../src/client/grpc/channel.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { GatewayCalls } from '../../../src/server/gateway/gateway-calls.ts';
import { processScheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { useIdleClock } from '../../client/idle-clock.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { Conversation } from '../api/http/conversation.ts';
import { startInFront } from '../api/servers.ts';

useVirtualTime();
useIdleClock();

const ttl = { heartbeat_interval: 2, unhealthy_after: 6, remove_after: 600 };
const options = { authToken: 'of-services', client: 'fleet' };

let registry: TestRegistry;
let direct: ManifestClient;
let gateway: GatewayCalls;
/** The gateway's clock, which only the tests move. */
let nowMs: number;

beforeEach(async () => {
  registry = await startTestRegistry({ authToken: options.authToken });
  direct = new ManifestClient(registry.url, { discover: false, authToken: options.authToken });
  nowMs = Math.ceil(systemClock.monotonicMs());
  vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => nowMs);
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  gateway = new GatewayCalls([registry.grpcAddress], { discover: false });
});

afterEach(async () => {
  gateway.close();
  vi.useRealTimers();
  vi.restoreAllMocks();
  direct.close();
  await registry.close();
});

const web = (id: string) => ({ name: 'web', id });

const register = (ids: readonly string[]) =>
  Promise.all(ids.map((id) => direct.register({ ...web(id), version: '1.0.0', interfaces: { CLI: 'web' }, ttl })));

const statuses = async () =>
  Object.fromEntries((await direct.getInstances('web')).map(({ id, status }) => [id, status]));

/** Sends heartbeats while input waits. The gateway gets no time for those that it postpones until `catchUp` is called. */
function whileBehind(send: () => Promise<unknown>[]) {
  const turns: (() => void)[] = [];
  const spies = [
    vi.spyOn(processScheduler, 'hasWaiting').mockReturnValue(true),
    vi.spyOn(systemClock, 'after').mockImplementation((_, turn) => {
      turns.push(turn);
      return () => {};
    }),
  ];
  const responses = Promise.allSettled(send());
  for (const spy of spies) spy.mockRestore();
  return {
    catchUp() {
      for (const turn of turns) turn();
      return responses;
    },
  };
}

/** Starts a gateway with a REST port. Each turn of its event loop has used up its time from the start. */
async function startStarved() {
  const server = await startInFront();
  onTestFinished(server.close);
  const hasTime = processScheduler.hasTime.bind(processScheduler);
  vi.spyOn(processScheduler, 'hasTime').mockImplementation(() => hasTime() && false);
  return server;
}

/** Sends a request on a new connection, and returns the status of the response. */
async function statusOf(url: string, line: string, body?: object) {
  const text = body ? JSON.stringify(body) : '';
  const type = body ? 'Content-Type: application/json\r\n' : '';
  const conversation = await Conversation.with(url);
  conversation.say(`${line} HTTP/1.1\r\nHost: localhost\r\n${type}Content-Length: ${text.length}\r\n\r\n${text}`);
  await conversation.untilAnswers(1);
  conversation.hangUp();
  return conversation.statuses[0];
}

/** Moves the clocks of the gateway and the member together. `advance` adds 200 ms by itself. */
async function pass(durationMs: number) {
  const calls = vi.spyOn(Channel.prototype, 'call');
  for (const untilMs = nowMs + durationMs; nowMs < untilMs;) {
    await registry.advance(0);
    for (const _ of [1, 2]) {
      nowMs += 100;
      vi.advanceTimersByTime(100);
    }
    await new Promise(setImmediate);
    await Promise.allSettled(calls.mock.results.map(({ value }) => value));
  }
}

test.each([
  ['heartbeat', 204, (url: string, id: string) => statusOf(url, `PUT /v1/services/web/${id}/heartbeat`)],
  ['heartbeats', 200, (url: string, id: string) => statusOf(url, 'POST /v1/heartbeats', { instances: [web(id)] })],
] as const)(
  'a starved gateway reads its accept queue before it forwards most of it: %s',
  async (method, status, send) => {
    const { url, fake } = await startStarved();
    const ids = Array.from({ length: 40 }, (_, i) => `web-${i}`);
    for (const id of ids) await fake.register({ ...web(id), version: '1.0.0', interfaces: { CLI: 'web' } });
    const read = vi.spyOn(GatewayCalls.prototype, method);
    const forwarded = vi.spyOn(RegistryCalls.prototype, method);
    expect(await Promise.all(ids.map((id) => send(url, id)))).toEqual(ids.map(() => status));
    const lastRead = Math.max(...read.mock.invocationCallOrder);
    expect(forwarded.mock.invocationCallOrder.filter((order) => order < lastRead).length).toBeLessThan(ids.length / 4);
  },
);

test('a registration on a new connection does not overtake the input that waits in a starved gateway', async () => {
  const { url } = await startStarved();
  const registered = vi.spyOn(GatewayCalls.prototype, 'register');
  const earlier = vi.fn();
  // Each turn of the event loop handles one of these.
  for (let i = 0; i < 100; i++) processScheduler.later('receive', '127.0.0.1', earlier);
  await statusOf(url, 'POST /v1/services', { ...web('a'), version: '1.0.0', interfaces: { CLI: 'web' } });
  expect(registered.mock.invocationCallOrder[0]).toBeGreaterThan(earlier.mock.invocationCallOrder[99] ?? Infinity);
});

test('a postponed heartbeat keeps its instance up, but only with the right token and lease, and only while it waits', async () => {
  const [, , replaced] = await register(['first', 'waits', 'wrong-lease', 'wrong-token', 'silent']);
  await pass(1_000);
  const wrongToken = { ...options, authToken: 'wrong' };
  const { catchUp } = whileBehind(() => [
    gateway.heartbeat(web('first'), options),
    gateway.heartbeat(web('waits'), options),
    gateway.heartbeat({ ...web('wrong-lease'), lease_id: (replaced?.lease_id ?? 0) + 1_000 }, options),
    gateway.heartbeat(web('first'), wrongToken),
    gateway.heartbeat(web('wrong-token'), wrongToken),
  ]);
  await pass(10_000);
  const expired = { first: 'unhealthy', 'wrong-lease': 'unhealthy', 'wrong-token': 'unhealthy', silent: 'unhealthy' };
  expect(await statuses()).toEqual({ ...expired, waits: 'up' });
  expect(await catchUp()).toMatchObject([
    { value: { status: 'up' } },
    { value: { status: 'up' } },
    { reason: { code: 'lease_mismatch' } },
    { reason: { code: 'unauthorized' } },
    { reason: { code: 'unauthorized' } },
  ]);
  await pass(7_000);
  expect(await statuses()).toEqual({ ...expired, waits: 'unhealthy' });
});

test('repeated heartbeats share a postponed call, which does not undo a deregistration', async () => {
  await register(['first', 'repeats', 'leaves']);
  await gateway.heartbeat(web('repeats'), options);
  await gateway.heartbeat(web('first'), options);
  const forwarded = vi.spyOn(RegistryCalls.prototype, 'heartbeat');
  const { catchUp } = whileBehind(() => [
    gateway.heartbeat(web('repeats'), options),
    gateway.heartbeat(web('repeats'), options),
    gateway.heartbeats([web('repeats')], options),
    gateway.heartbeat(web('leaves'), options),
  ]);
  await gateway.deregister(web('leaves'), options);
  expect(await catchUp()).toMatchObject([
    { value: { lease_renewed: true } },
    { value: { lease_renewed: true } },
    { value: { renewed: 1 } },
    { reason: { code: 'service_gone' } },
  ]);
  expect(forwarded).toHaveBeenCalledTimes(2);
  expect(await statuses()).toEqual({ first: 'up', repeats: 'up' });
});

test('no heartbeat is postponed if the gateway keeps up, or if it has known the lease for 10 s', async () => {
  const ids = ['a', 'b', 'c'];
  await register(ids);
  const forwarded = vi.spyOn(RegistryCalls.prototype, 'heartbeat');
  const sendAll = () => ids.map((id) => gateway.heartbeat(web(id), options));
  const first = sendAll();
  expect(forwarded.mock.calls.map(([target]) => target)).toMatchObject(ids.map(web));
  await Promise.all(first);
  nowMs += 10_000;
  const { catchUp } = whileBehind(sendAll);
  expect(forwarded).toHaveBeenCalledTimes(2 * ids.length);
  await catchUp();
});
