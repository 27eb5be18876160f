import { expect, onTestFinished, test, vi } from 'vitest';
import { Replica } from '../../../src/member/log/replica.ts';
import { silentMetrics } from '../../harness/silent-metrics.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const key = { name: 'orders', id: 'orders-1' };

/** Sends 500 heartbeats a second to each member, and counts what one member does in the second of two seconds. */
async function busySecond(clocksAheadMs: readonly number[]) {
  const syncs = vi.spyOn(silentMetrics, 'writeCompleted');
  const turns = vi.spyOn(Replica.prototype, 'iterate');
  const clock = new HandClock();
  const cluster = new MemoryCluster({ tickMs: 50, electionTimeoutMs: 500, raftHeartbeatMs: 100 }, clock);
  onTestFinished(async () => {
    await clock.during(cluster.stop(), 'The stop');
    vi.restoreAllMocks();
  });
  for (const [position, id] of ids.entries()) cluster.clockAheadMs.set(id, clocksAheadMs[position] ?? 0);
  await clock.during(cluster.start(), 'The start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const record = { ...key, version: '1.0.0', interfaces: { REST: 'http://127.0.0.1:9000' } };
  await clock.during(cluster.member('a').registry.register(record), 'The registration');

  const durations: Promise<number>[] = [];
  for (let step = 0; step < 1_000; step++) {
    if (step === 500) vi.clearAllMocks();
    const sentMs = clock.monotonicMs();
    // The members become busy at different times, so that their paces do not agree by chance.
    for (const id of ids.slice(0, 1 + step / 15)) {
      const renewed = cluster.member(id).registry.heartbeat(key, { sender: `host-${step}` });
      durations.push(renewed.then(() => clock.monotonicMs() - sentMs));
    }
    await clock.pass(2, 1);
  }
  const counts = { syncs: syncs.mock.calls.length / ids.length, turns: turns.mock.calls.length / ids.length };
  return { ...counts, longestMs: Math.max(...(await clock.during(Promise.all(durations), 'The heartbeats'))) };
}

test.each([
  { aheadMs: [0, 0, 0], most: 11 },
  { aheadMs: [0, 2, -1], most: 11 },
  { aheadMs: [0, 3_600_033, -534], most: 31 },
])('with clocks ahead by $aheadMs ms, a busy member syncs at most $most times a second', async ({ aheadMs, most }) => {
  const { syncs, longestMs } = await busySecond(aheadMs);
  expect(syncs).toBeGreaterThanOrEqual(9);
  expect(syncs).toBeLessThanOrEqual(most);
  expect(longestMs).toBeLessThanOrEqual(120);
});

test('heartbeats that wait for the pace cause no turns', async () => {
  expect((await busySecond([])).turns).toBeLessThan(150);
});
