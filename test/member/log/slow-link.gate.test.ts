import { expect, onTestFinished, test } from 'vitest';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const record = (id: string) => ({
  name: 'orders',
  id,
  version: '1.0.0',
  interfaces: { REST: 'http://127.0.0.1:9000' },
});

/** Returns how long the registrations of one caller at a follower take, while others renew their leases without a pause. */
async function durationsBeside(renewers: number, oneWayMs: number): Promise<number[]> {
  const clock = new HandClock();
  const cluster = new MemoryCluster({ tickMs: 50, electionTimeoutMs: 1_000, raftHeartbeatMs: 100 }, clock);
  onTestFinished(() => clock.during(cluster.stop(), 'The stop'));
  await clock.during(cluster.start(), 'The start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const follower = cluster.member(ids.find((id) => id !== cluster.leading) ?? '').registry;
  const listed = Array.from({ length: renewers }, (_, at) => follower.register(record(`busy-${at}`)));
  await clock.during(Promise.all(listed), 'The registrations');
  cluster.network.deliveryRule = () => [oneWayMs];

  let isOver = false;
  const loops = Array.from({ length: renewers }, async (_, at) => {
    const { registry } = cluster.member(ids[at % ids.length] ?? '');
    while (!isOver) await registry.heartbeat({ name: 'orders', id: `busy-${at}` });
  });
  const durations: number[] = [];
  for (let at = 0; at < 10; at++) {
    await clock.pass(7 * at, 1);
    const sentMs = clock.monotonicMs();
    void follower.register(record(`new-${at}`)).then(() => durations.push(clock.monotonicMs() - sentMs));
    while (durations.length === at) await clock.pass(1, 1);
  }
  isOver = true;
  await clock.during(Promise.all(loops), 'The heartbeats');
  return durations;
}

// A follower's write crosses the link four times: to the leader, as an entry, as its acknowledgement, and as the commit.
// The clock adds its step of 1 ms.
test.each([1, 25])('a single caller waits for no shared round on a link of %i ms', async (oneWayMs) => {
  expect(Math.max(...(await durationsBeside(0, oneWayMs)))).toBeLessThanOrEqual(4 * oneWayMs + 1);
});

test.each([1, 25])('beside many callers, a write waits at most 32 ms longer on a link of %i ms', async (oneWayMs) => {
  expect(Math.max(...(await durationsBeside(30, oneWayMs)))).toBeLessThanOrEqual(4 * oneWayMs + 32);
});
