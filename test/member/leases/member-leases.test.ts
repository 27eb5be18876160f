import { afterEach, beforeEach, expect, test } from 'vitest';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const ttl = { heartbeat_interval: 1, unhealthy_after: 4, remove_after: 8 };

let clock: HandClock;
let cluster: MemoryCluster;
let leader: string;
let others: [string, string];

beforeEach(async () => {
  clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  leader = await elected();
  const [first = '', second = ''] = ids.filter((id) => id !== leader);
  others = [first, second];
  const record = { name: 'svc', id: 'one', version: '1.0.0', interfaces: { CLI: 'svc' }, ttl };
  await clock.during(cluster.member(leader).registry.register(record), 'the registration');
});

afterEach(() => clock.during(cluster.stop(), 'the stop'));

async function elected(): Promise<string> {
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  return cluster.leading ?? '';
}

/** Returns the status that a linearizable read on the member `id` shows. */
async function statusAt(id: string): Promise<string> {
  const { value } = await clock.during(cluster.member(id).registry.list({}), 'a read');
  return value.instances[0]?.status ?? 'gone';
}

/** Milliseconds until a read on `id` shows `status`. */
async function untilStatus(id: string, status: string): Promise<number> {
  const sinceMs = clock.monotonicMs();
  while ((await statusAt(id)) !== status) {
    if (clock.monotonicMs() - sinceMs > 20_000) throw new Error(`Waited in vain for '${status}'.`);
    await clock.pass(20);
  }
  return clock.monotonicMs() - sinceMs;
}

test('an instance without heartbeats turns unhealthy after its time and goes after the whole of it', async () => {
  const unhealthyMs = await untilStatus(others[0], 'unhealthy');
  expect(unhealthyMs).toBeGreaterThanOrEqual(3_800);
  expect(unhealthyMs).toBeLessThan(5_000);
  const goneMs = unhealthyMs + (await untilStatus(others[1], 'gone'));
  expect(goneMs).toBeGreaterThanOrEqual(7_800);
  expect(goneMs).toBeLessThan(9_000);
});

test('the metrics of each member count a removed instance once, and not again after a restart', async () => {
  const removed = () => ids.map((id) => cluster.removed.get(id));
  await untilStatus(leader, 'gone');
  for (const id of others) expect(await statusAt(id)).toBe('gone');
  expect(removed()).toEqual([1, 1, 1]);
  await clock.during(cluster.stop(), 'the stop');
  await clock.during(cluster.start(), 'the start');
  await elected();
  for (const id of ids) expect(await statusAt(id)).toBe('gone');
  expect(removed()).toEqual([0, 0, 0]);
});

test('heartbeats are accepted while registrations are rejected because too much is uncommitted', async () => {
  await clock.during(cluster.stop(), 'the stop');
  cluster = new MemoryCluster({ heapLimitBytes: 16 * 2 ** 20, maxStateBytes: 2 ** 30 }, clock);
  await clock.during(cluster.start(), 'the start');
  leader = await elected();
  const { registry } = cluster.member(ids.find((id) => id !== leader) ?? '');
  const record = { name: 'svc', version: '1.0.0', interfaces: { CLI: 'svc' } };
  await clock.during(registry.register({ ...record, id: 'one' }), 'the registration');

  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  for (const [id, disk] of cluster.disks) if (id !== leader) disk.beforeWrite = () => released;
  const metadata = { custom: 'x'.repeat(9_000) };
  const rejected: string[] = [];
  const registrations = Array.from({ length: 150 }, (_, i) =>
    registry.register({ ...record, id: `large-${i}`, metadata }).catch(({ code }) => rejected.push(code)),
  );
  const heartbeat = registry.heartbeat({ name: 'svc', id: 'one' });
  await clock.until(() => rejected.length > 0, 'a rejected registration');
  release();
  expect(await clock.during(heartbeat, 'the heartbeat')).toMatchObject({ lease_renewed: true });
  await clock.during(Promise.all(registrations), 'the registrations');
  expect(rejected.length).toBeLessThan(150);
  expect(new Set(rejected)).toEqual(new Set(['service_unavailable']));
});

test('time without a majority does not count, and the instance is up when there is one again', async () => {
  await clock.pass(2_000);
  await clock.during(cluster.stop(...others), 'the stop of two members');
  await clock.pass(20_000);
  // One comes back and forms a majority with the member that was there all the time and so can vouch.
  await clock.during(cluster.start(others[0]), 'the start of one');
  await elected();
  expect(await statusAt(others[0])).toBe('up');
  await clock.during(cluster.start(others[1]), 'the start of the other');
  expect(await statusAt(others[1])).toBe('up');
  const unhealthyMs = await untilStatus(others[0], 'unhealthy');
  expect(unhealthyMs).toBeGreaterThan(1_000);
  expect(unhealthyMs).toBeLessThan(3_500);
});

test('two members that came back and elected one another have witnessed nothing, and report unknown', async () => {
  await clock.during(cluster.stop(...others), 'the stop of two members');
  for (const other of others) {
    cluster.network.cut(leader, other);
    cluster.network.cut(other, leader);
  }
  await clock.during(cluster.start(...others), 'the start of two members');
  await clock.until(() => others.includes(cluster.leading ?? ''), 'one of the two to lead');
  expect(await statusAt(others[0])).toBe('unknown');
  cluster.network.heal();
  // Whoever was cut off reads what the others decided.
  expect(await statusAt(leader)).toBe('unknown');
  const heartbeat = cluster.member(leader).registry.heartbeat({ name: 'svc', id: 'one' });
  expect(await clock.during(heartbeat, 'the heartbeat')).toMatchObject({ status: 'up' });
});

test('leases across leader change: a change of leader neither expires the instance nor gives it a new lease', async () => {
  await clock.pass(2_000);
  await clock.during(cluster.stop(leader), 'the stop of the leader');
  await elected();
  expect(await statusAt(others[0])).toBe('up');
  const unhealthyMs = await untilStatus(others[0], 'unhealthy');
  expect(unhealthyMs).toBeGreaterThan(1_000);
  expect(unhealthyMs).toBeLessThan(3_500);
});

test('lease expiry after pause: a whole cluster that was suspended wakes up and expires nobody', async () => {
  // One step of the clock: no member's timer runs in between, as when the machine is suspended.
  await clock.pass(3_600_000, 3_600_000);
  expect(await statusAt(leader)).toBe('up');
  expect(await untilStatus(leader, 'unhealthy')).toBeGreaterThan(3_000);
});
