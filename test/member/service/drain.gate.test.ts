import { afterEach, expect, test } from 'vitest';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, MemoryDisk } from '../memory-cluster.ts';

let clock: HandClock;
let cluster: MemoryCluster;
afterEach(() => clock.during(cluster.stop(), 'the stop'));

/** @returns the members, the leader first */
async function start(members = ids): Promise<readonly string[]> {
  clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  for (const id of members) cluster.disks.set(id, new MemoryDisk());
  await clock.during(cluster.startWith(members, ...members), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  // Until all have reported.
  await clock.pass(2_100);
  const leader = cluster.leading ?? '';
  return [leader, ...members.filter((id) => id !== leader)];
}

async function drain(id: string, isDrained = true): Promise<void> {
  await clock.during(cluster.member(id).drain(isDrained), 'the drain');
  await clock.pass(10);
}

test.each([
  ['stops', (leader: string) => cluster.stop(leader)],
  ['is removed', (leader: string, other: string) => cluster.member(other).removeMember(leader)],
])('a leader that %s does not hand over to a drained member', async (_title, leave) => {
  const [leader = '', drained = '', other = ''] = await start();
  await drain(drained);
  await clock.during(leave(leader, other), 'the handover');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  expect(cluster.leading).toBe(other);
});

test.each(['abc', 'abcde'])('of the members %s, only a minority can be drained', async (names) => {
  const [leader = '', ...others] = await start([...names]);
  for (const id of others.slice(0, others.length / 2)) await drain(id);
  await expect(drain(leader)).rejects.toThrow(`The cluster needs ${leader}, because ${others[0]} `);
  expect([cluster.leading, cluster.member(leader).cluster.drained]).toEqual([leader, false]);
  await drain(others[0] ?? '', false);
  await drain(leader);
  expect(cluster.member(leader).status().role).toBe('follower');
});

test.each([
  ['abc', 'a'],
  ['abcde', 'ab'],
])('if the members %s are drained at the same time, only %s can stop', async (names, expected) => {
  await start([...names]);
  const drains = [...names].map((id) => cluster.member(id).drain(true));
  const outcomes = await clock.during(Promise.allSettled(drains), 'the drains');
  expect([...names].filter((_id, i) => outcomes[i]?.status === 'fulfilled').join('')).toBe(expected);
  expect([...names].filter((id) => cluster.member(id).cluster.drained).join('')).toBe(expected);
});

test('the only voter is not drained', async () => {
  await start(['a']);
  await expect(drain('a')).rejects.toThrow('a is the only voting member');
  expect(cluster.member('a').cluster.drained).toBe(false);
});

test('a leader that cannot hand over is not drained', async () => {
  const [leader = ''] = await start();
  cluster.network.deliveryRule = (_from, _to, { type }) => (type === 'timeout-now' ? [] : [0]);
  await expect(drain(leader)).rejects.toThrow('did not become the leader');
  expect(cluster.member(leader).cluster.drained).toBe(false);
});
