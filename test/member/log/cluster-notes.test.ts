import { afterEach, expect, test } from 'vitest';
import type { HistoryQuery } from '../../../src/shared/model/history.ts';
import type { AnyWatchEvent } from '../../../src/shared/model/results.ts';
import type { ClusterWatchQuery } from '../../../src/shared/model/service.ts';
import type { ClusterEvent } from '../../../src/shared/replicated/causes/cluster-events.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, MemoryDisk } from '../memory-cluster.ts';

const clock = new HandClock();
let cluster = new MemoryCluster({}, clock);
let watches = new AbortController();
const done = <T>(work: Promise<T>) => clock.during(work, 'the step');

afterEach(async () => {
  watches.abort();
  watches = new AbortController();
  await done(cluster.stop());
  cluster = new MemoryCluster({}, clock);
});

async function start(...which: readonly string[]): Promise<string> {
  await done(cluster.start(...which));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  return cluster.leading ?? '';
}

const registry = (id = 'a') => cluster.member(id).registry;
const register = (id: string) =>
  done(registry().register({ name: 'svc', id, version: '1.0.0', interfaces: { CLI: 'x' } }));
const page = async (query: HistoryQuery, id?: string) => (await done(registry(id).history(query))).value;
const events = async (id?: string) => (await page({ cluster_events: true }, id)).cluster_events?.toReversed() ?? [];
const types = async () => (await events()).map(({ type }) => type);
const lengthMs = (event?: ClusterEvent) => Date.parse(event?.at ?? '') - Date.parse(event?.since ?? '');
const handOver = () => done(cluster.member('a').transferLeader(ids.find((id) => id !== cluster.leading) ?? ''));

/** Returns a list that grows by the events of a watch, except for its progress events. */
function watched(query: ClusterWatchQuery): readonly AnyWatchEvent[] {
  const seen: AnyWatchEvent[] = [];
  const read = async () => {
    for await (const event of registry().watch(query, { signal: watches.signal }))
      if (event.type !== 'progress') seen.push(event);
  };
  read().catch(() => {});
  return seen;
}

test('a handover in an idle cluster is a change of the leader, and no outage', async () => {
  await start();
  await clock.pass(3_000);
  await handOver();
  expect(await types()).toEqual(['leader_changed', 'leader_changed']);
  expect((await events()).at(-1)?.member).toBe(cluster.leading);
  expect(await page({})).not.toHaveProperty('cluster_events');
});

test.each(['the survivor', 'a restarted member'])(
  'the time without a leader is measured in an idle cluster if %s wins the election',
  async (winner) => {
    const leader = await start();
    const [survivor = '', other = ''] = ids.filter((id) => id !== leader);
    // The member with the shorter election timeout campaigns first.
    cluster.settingsOf.set(other, { electionTimeoutMs: winner === 'the survivor' ? 1_000 : 40 });
    await clock.pass(3_000);
    for (const id of [survivor, other]) cluster.network.cut(leader, id);
    await done(cluster.stop(other));
    await done(cluster.stop(leader));
    await clock.pass(4_000);
    expect(await start(other)).toBe(winner === 'the survivor' ? survivor : other);
    const outage = (await events(survivor)).find(({ type }) => type === 'no_leader');
    expect(lengthMs(outage)).toBeGreaterThan(4_000);
    expect(lengthMs(outage)).toBeLessThan(5_500);
    expect(await events(other)).toEqual(await events(survivor));
  },
);

test('a single member records its restart, and keeps the event through the next restart', async () => {
  for (let life = 0; life < 3; life++) {
    if (life > 0) await done(cluster.stop());
    await clock.pass(2_000, 1_000);
    await done(cluster.startWith(['a'], 'a'));
    await register(`life-${life}`);
  }
  const restarts = (await events()).filter(({ type }) => type === 'restarted');
  expect(restarts.map(({ text }) => text)).toEqual(
    Array(2).fill('The registry restarted after it was down for up to 2 s.'),
  );
  expect((await page({ types: ['status'] })).changes[0]?.reason).toBe('the registry restarted');
});

test('a pause of the leader is recorded as a slow lease clock', async () => {
  await done(cluster.startWith(['a'], 'a'));
  await register('one');
  clock.pause(10_000);
  await clock.pass(4_000);
  expect((await events()).at(-1)?.text).toMatch(/^Failure detection was slow for 10 s, mostly because of a,/);
});

test('a member that joins and is removed leaves both events', async () => {
  await start();
  cluster.disks.set('d', new MemoryDisk());
  cluster.settingsOf.set('d', { joins: true });
  await done(cluster.startWith([...ids, 'd'], 'd'));
  await clock.until(() => cluster.member('a').status().membership.voters.includes('d'), 'a fourth voter');
  await clock.pass(1_100);
  await done(cluster.member('a').removeMember('d'));
  await clock.pass(1_100);
  const ofMember = (await events()).filter(({ member }) => member === 'd').map(({ type }) => type);
  expect([ofMember[0], ofMember.at(-1)]).toEqual(['member_added', 'member_removed']);
});

test('each event is on exactly one page of the history, and times select events too', async () => {
  await start();
  for (const id of ['one', 'two', 'three']) {
    await register(id);
    await handOver();
  }
  const paged: number[][] = [];
  for (let before: number | null | undefined; before !== null;) {
    const { cluster_events = [], next } = await page({ cluster_events: true, limit: 1, before });
    paged.push(cluster_events.map(({ number }) => number));
    before = next;
  }
  expect(paged).toEqual([[4], [3], [2, 1]]);
  const [, second, third] = await events();
  expect((await page({ cluster_events: true, since: second?.at, until: third?.at })).cluster_events).toEqual([second]);
});

test('a watch that asks gets the events in their place among the changes, even when it resumes', async () => {
  await start();
  const { revision: from } = await register('zero');
  const [asking, filtered, plain] = [
    watched({ cluster_events: true }),
    watched({ cluster_events: true, services: ['other'] }),
    watched({}),
  ];
  await clock.pass(100);
  await register('one');
  await handOver();
  await clock.until(() => asking.length === 2 && filtered.length === 1, 'the event', 1_000);
  await register('two');
  const resumed = watched({ cluster_events: true, from });
  await clock.until(() => asking.length === 3 && resumed.length === 3, 'all events', 1_000);
  expect(asking.map(({ type }) => type)).toEqual(['registered', 'cluster', 'registered']);
  expect(resumed).toEqual(asking);
  expect(filtered).toEqual([asking[1]]);
  expect(plain).toEqual([asking[0], asking[2]]);
});

test('only a long poll that asks for the events ends with one', async () => {
  await start();
  const { revision: after } = await register('one');
  const ended: boolean[] = [];
  for (const cluster_events of [true, false]) {
    const longPoll = { after, waitMs: 60_000, signal: watches.signal };
    registry()
      .history({ cluster_events }, { longPoll })
      .then(
        () => ended.push(cluster_events),
        () => {},
      );
  }
  await clock.pass(100);
  expect(ended).toEqual([]);
  await handOver();
  await clock.pass(200);
  expect(ended).toEqual([true]);
});

test("the history names who reported the result of a check through Consul's API", async () => {
  await start();
  const key = { name: 'svc', id: 'one' };
  await done(registry().register({ ...key, version: '1.0.0', interfaces: { CLI: 'x' }, checks: [{ type: 'ttl' }] }));
  await done(
    registry('b').compat.setCheck(
      { ...key, check: 'ttl', status: 'critical', output: 'disk full' },
      { client: '10.0.0.1' },
    ),
  );
  expect((await page({})).changes[0]).toMatchObject({ actor: '10.0.0.1', reason: 'check ttl failed: disk full' });
});
