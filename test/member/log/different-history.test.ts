import { afterEach, expect, test } from 'vitest';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const clock = new HandClock();
let cluster = new MemoryCluster({}, clock);
const done = <T>(work: Promise<T>) => clock.during(work, 'the step');

afterEach(async () => {
  await done(cluster.stop());
  cluster = new MemoryCluster({}, clock);
});

async function write(member: string, prefix: string, count: number): Promise<void> {
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  for (let i = 0; i < count; i++) {
    const id = `${prefix}-${i}`;
    await done(
      cluster.member(member).registry.register({ name: 'svc', id, version: '1.0.0', interfaces: { CLI: 'x' } }),
    );
  }
}

/**
 * The last two members acknowledge writes while the first is down. Then all stop, and one of the two gets an older copy of its
 * directory. It elects a leader with the first member, and both acknowledge other writes at the same indexes and in the same
 * term. The third member still has the first writes.
 */
test.each([
  ['more', 60],
  ['fewer', 2],
])('a member stops when its leader has %s entries of another history', async (_, writes) => {
  await done(cluster.start());
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const kept = cluster.leading ?? '';
  const [down = '', replaced = ''] = ids.filter((id) => id !== kept);
  await write(kept, 'before', 1);
  await done(cluster.stop(down));
  // Until the leader no longer tries to hand over to it.
  await clock.pass(200);
  const copies = [down, replaced].map((id) => [id, cluster.disks.get(id)?.copy() ?? new Map()] as const);
  // Hands leadership over, so the term of the next writes is one that the copies do not know.
  await done(cluster.stop(kept));
  await done(cluster.start(kept));
  await write(kept, 'first', 40);
  const { term } = cluster.member(kept).status();
  // The follower first, so that it does not enter another term.
  await done(cluster.stop(kept));
  await done(cluster.stop());
  do {
    if (cluster.members.size > 0) await done(cluster.stop());
    for (const [id, copy] of copies) cluster.disks.get(id)?.replaceBy(copy);
    await done(cluster.start(down, replaced));
    await clock.until(() => cluster.leading !== undefined, 'a leader');
  } while (cluster.member(down).status().term !== term);
  await write(down, 'second', writes);
  await done(cluster.start(kept));

  const failure = await done(cluster.member(kept).failed);
  expect(failure.name).toBe('DifferentHistoryError');
  expect(failure.message).toMatch(/^This member and its leader . have different histories/);
  await write(down, 'third', 1);

  // It may hold the only copy of acknowledged writes, so its data is not marked as damaged.
  await done(cluster.stop(kept));
  await done(cluster.start(kept));
  expect((await done(cluster.member(kept).failed)).name).toBe('DifferentHistoryError');
});
