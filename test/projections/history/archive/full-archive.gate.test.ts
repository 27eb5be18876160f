import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { EventArchive } from '../../../../src/projections/history/archive/event-archive.ts';
import { HandClock } from '../../../member/hand-clock.ts';
import { ids, MemoryCluster } from '../../../member/memory-cluster.ts';

test('no lease runs out while the leader waits for its history', async () => {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  let waiting: string | undefined;
  for (const id of ids) {
    const archive = new EventArchive(vi.fn(), pino({ level: 'silent' }));
    vi.spyOn(archive, 'open').mockResolvedValue();
    vi.spyOn(archive, 'isFull', 'get').mockImplementation(() => id === waiting);
    cluster.archives.set(id, archive);
  }
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const { registry } = cluster.member(cluster.leading ?? '');
  const target = { name: 'web', id: 'one' };
  const ttl = { heartbeat_interval: 0.5, unhealthy_after: 1, remove_after: 2 };
  await clock.during(registry.register({ ...target, version: '1.0.0', interfaces: { CLI: 'x' }, ttl }), 'the write');

  waiting = cluster.leading;
  const heartbeat = expect(registry.heartbeat(target)).rejects.toMatchObject({ code: 'outcome_unknown' });
  await clock.pass(5_000, 10);
  await heartbeat;
  waiting = undefined;
  await clock.pass(500);
  const { value } = await clock.during(registry.list({ name: 'web', status: 'up' }), 'the read');
  expect(value.total).toBe(1);
});
