import { afterEach, describe, expect, test, vi } from 'vitest';
import type { PeerMessage } from '../../../src/consensus/transport/transport.ts';
import { LevelKeeper } from '../../../src/member/membership/level-keeper.ts';
import { codesOf } from '../../shared/model/advice/codes.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, MemoryDisk } from '../memory-cluster.ts';

/** These are the highest feature levels of 0.8.0, of 0.9.0, and of a release after it. */
const [old, supported, newer] = [15, 16, 17];

const clock = new HandClock();
let cluster = new MemoryCluster({}, clock);
const done = <T>(work: Promise<T>) => clock.during(work, 'the step');

afterEach(async () => {
  vi.restoreAllMocks();
  await done(cluster.stop());
  cluster = new MemoryCluster({}, clock);
});

async function start(featureLevel: number, ...which: readonly string[]): Promise<void> {
  for (const id of which) cluster.settingsOf.set(id, { ...cluster.settingsOf.get(id), featureLevel });
  await done(cluster.start(...which));
}

async function restart(featureLevel: number, id: string): Promise<void> {
  await done(cluster.stop(id));
  await start(featureLevel, id);
}

const levels = () => Object.fromEntries([...cluster.members].map(([id, { featureLevel }]) => [id, featureLevel]));
const register = (member: string, id: string) =>
  done(cluster.member(member).registry.register({ name: 'web', id, version: '1.0.0', interfaces: { CLI: 'x' } }));
const listedAt = async (member: string) =>
  (await done(Promise.resolve(cluster.member(member).registry.getInstances('web', {})))).value.map(({ id }) => id);
const healthOf = (member: string) => done(cluster.member(member).cluster.health());

/** Starts an old cluster with the leader `a` and the instance `stored`. */
async function startOldCluster(): Promise<void> {
  await start(old, ...ids);
  await register('a', 'stored');
  await done(cluster.member('a').transferLeader('a'));
  await clock.pass(1_100);
}

/** Returns a list that collects the types of the messages from a member. */
function messagesFrom(sender: string, receiver?: string): PeerMessage['type'][] {
  const types: PeerMessage['type'][] = [];
  cluster.network.deliveryRule = (from, to, { type }) => {
    if (from === sender && to === (receiver ?? to)) types.push(type);
    return [0];
  };
  return types;
}

/** @param lost further types of messages that the network loses */
function preventElectionOf(member: string, lost: readonly string[] = []): void {
  cluster.network.deliveryRule = (from, _to, { type }) =>
    (from === member && type === 'pre-vote-request') || lost.includes(type) ? [] : [0];
}

test('old data is raised to level 16 while a member is missing, and higher only with that member', async () => {
  await startOldCluster();
  await done(cluster.stop());
  await start(newer, 'a', 'b');
  await register('b', 'new');
  await clock.pass(5_000);
  expect(levels()).toEqual({ a: supported, b: supported });

  await start(supported, 'c');
  await clock.pass(5_000);
  expect(levels()).toEqual({ a: supported, b: supported, c: supported });
  expect(await listedAt('c')).toEqual(['new', 'stored']);

  await restart(newer, 'c');
  await clock.pass(5_000);
  expect(levels()).toEqual({ a: newer, b: newer, c: newer });
});

describe('one new member in a running old cluster', () => {
  const advice =
    'a and b run a release before 0.9.0, so c does not work with them. Either upgrade all members to 0.9.0 first, one after the other, or stop all members and start them all with the new release.';

  test('changes nothing there, and says why it does not join', async () => {
    await startOldCluster();
    const { term, membership } = cluster.member('a').status();
    await restart(newer, 'c');
    await clock.pass(1_100);
    const sent = messagesFrom('c');
    await clock.pass(10_000);
    expect(new Set(sent)).toEqual(new Set(['introduction']));
    expect(cluster.member('a').status()).toMatchObject({ role: 'leader', term, membership });
    expect(levels()).toEqual({ a: old, b: old, c: old });
    await register('b', 'new');

    expect(await healthOf('c')).toMatchObject({ status: 'unhealthy', reason: expect.stringContaining(advice) });
    expect(cluster.logged.join()).toContain(advice);
    await expect(register('c', 'refused')).rejects.toMatchObject({ code: 'service_unavailable' });
    expect(await listedAt('a')).toEqual(['new', 'stored']);
  });

  test.each([{ lost: [] }, { lost: ['introduction'] }, { lost: ['introduction', 'member-report'] }])(
    'is not elected with the vote of an old member, if these messages are lost: $lost',
    async ({ lost }) => {
      await startOldCluster();
      await done(cluster.stop('b', 'c', 'a'));
      preventElectionOf('b', lost);
      await start(old, 'b');
      await start(newer, 'c');
      const { term } = cluster.member('b').status();
      await clock.pass(10_000);
      expect([cluster.leading, cluster.member('b').status().term]).toEqual([undefined, term]);
    },
  );

  test('does not ask it to replace a lost data directory', async () => {
    await startOldCluster();
    const { membership } = cluster.member('a').status();
    cluster.settingsOf.set('c', { rejoins: true });
    await done(cluster.stop('c'));
    cluster.disks.set('c', new MemoryDisk());
    await start(newer, 'c');
    await clock.pass(30_000);
    expect(cluster.member('a').status().membership).toEqual(membership);
    expect((await healthOf('c')).reason).toContain(advice);
  });
});

test('two new members continue without an old one, which catches up after its upgrade', async () => {
  await startOldCluster();
  for (const id of ['b', 'c']) await restart(newer, id);
  await clock.until(() => cluster.member('b').featureLevel === supported, 'the rise');
  await register('b', 'new');
  await clock.pass(2_000);
  const health = await healthOf('b');
  expect([health.status, codesOf(health.findings ?? [])]).toEqual(['healthy', 'peer-too-old a']);
  expect(cluster.member('a').featureLevel).toBe(old);

  await restart(newer, 'a');
  await clock.pass(5_000);
  expect(await listedAt('a')).toEqual(['new', 'stored']);
  expect((await healthOf('b')).findings).toBeUndefined();
});

test('new members found no cluster with an old member', async () => {
  await start(old, 'a');
  await start(newer, 'b', 'c');
  await clock.pass(5_000);
  expect([...cluster.members.values()].map(({ clusterIdentity }) => clusterIdentity)).toEqual([null, null, null]);
  await expect(register('b', 'refused')).rejects.toThrow('a runs a release before 0.9.0');
  await restart(newer, 'a');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
});

test('an old member is not added to a cluster', async () => {
  await done(cluster.startWith(['a'], 'a'));
  await register('a', 'stored');
  cluster.settingsOf.set('b', { featureLevel: old, joins: true });
  await done(cluster.startWith(['a', 'b'], 'b'));
  await clock.pass(5_000);
  expect(cluster.member('a').status().membership).toMatchObject({ voters: ['a'], learners: [] });
  expect(cluster.logged.join()).toContain('b runs a release before 0.9.0');
});

test('a member writes nothing while a leader of 0.9.0 leaves the level low, and says what to do', async () => {
  await startOldCluster();
  const { lease_id } = await register('a', 'leased');
  await done(cluster.stop('c', 'b', 'a'));
  // The release 0.9.0 raises the level only when all members run.
  const next = vi.spyOn(LevelKeeper.prototype, 'next', 'get').mockReturnValue(undefined);
  preventElectionOf('b');
  await start(supported, 'a');
  await start(newer, 'b');
  await clock.until(() => cluster.leading === 'a', 'the leader');
  const { lastIndex } = cluster.member('a').status();
  const sent = messagesFrom('b');

  const { registry, keys } = cluster.member('b');
  const refusal = {
    code: 'service_unavailable',
    message: expect.stringContaining('Upgrade and start the other members'),
  };
  await expect(register('b', 'refused')).rejects.toMatchObject(refusal);
  await expect(done(registry.heartbeat({ name: 'web', id: 'leased', lease_id }))).rejects.toMatchObject(refusal);
  await expect(done(keys.transact([{ verb: 'delete', key: 'a' }]))).rejects.toMatchObject(refusal);
  await clock.pass(5_000);
  expect(sent).not.toContain('forward-commands');
  expect(cluster.member('a').status().lastIndex).toBe(lastIndex);
  expect(await healthOf('b')).toMatchObject({ status: 'unhealthy', findings: [{ code: 'level-too-low' }] });
  expect(await listedAt('b')).toEqual(['leased', 'stored']);

  next.mockRestore();
  await done(cluster.stop('a'));
  await start(newer, 'a');
  await clock.until(() => cluster.member('b').featureLevel === supported, 'the rise');
  await register('b', 'new');
});
