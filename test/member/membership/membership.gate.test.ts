import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Membership } from '../../../src/consensus/raft/types.ts';
import { codesOf } from '../../shared/model/advice/codes.ts';
import { SteppingClock } from '../hand-clock.ts';
import { ids, MemoryCluster, MemoryDisk } from '../memory-cluster.ts';

let clock: SteppingClock;
let cluster: MemoryCluster;
beforeEach(() => {
  clock = new SteppingClock();
});
afterEach(() => cluster.stop());

const registration = (name: string) => ({ name, id: 'one', version: '1.0.0', interfaces: { CLI: 'x' } });

/** Waits until the leader considers the stopped member inactive. */
async function isMissed(stopped: string): Promise<void> {
  const leader = cluster.member(await cluster.leader());
  const missed = () => leader.status().progress.some((p) => p.id === stopped && !p.recentlyActive);
  await clock.eventually(() => expect(missed()).toBe(true));
}

async function founded(settings = {}): Promise<void> {
  cluster = new MemoryCluster(settings, clock);
  await cluster.start();
  await cluster.leader();
}

/** Starts a member with a new data directory that joins the others, and waits until it votes. @param peers all members by default */
async function join(id: string, peers?: readonly string[]): Promise<void> {
  cluster.disks.set(id, new MemoryDisk());
  cluster.settingsOf.set(id, { joins: true });
  const [current] = cluster.members.values();
  await cluster.startWith([...(peers ?? current?.status().membership.voters ?? []), id], id);
  await votersAre((voters) => voters.includes(id), id);
}

/** Waits until this member sees no change under way, and its voters satisfy `holds`. */
async function votersAre(holds: (voters: Membership['voters']) => boolean, id: string): Promise<void> {
  const are = () => {
    const { voters, votersOutgoing } = cluster.member(id).status().membership;
    return votersOutgoing.length === 0 && holds(voters);
  };
  await clock.eventually(() => expect(are(), `another membership at ${id}`).toBe(true));
}

const voters = (id: string) => cluster.member(id).status().membership.voters;

const finds = (id: string, code: string) =>
  clock.eventually(async () => expect(codesOf((await cluster.member(id).cluster.status()).findings)).toContain(code));

test('replaces every founder, one after another, and keeps all data', async () => {
  await founded({ snapshotEveryEntries: 30, keepEntries: 5 });
  for (let i = 0; i < 50; i++) await cluster.member('a').registry.register(registration(`service-${i}`));
  for (const [next, old] of [
    ['d', 'a'],
    ['e', 'b'],
    ['f', 'c'],
  ] as const) {
    await join(next);
    await cluster.member(next).removeMember(old);
    expect(voters(next)).not.toContain(old);
    await cluster.stop(old);
  }
  await votersAre((ids) => ids.join() === 'd,e,f', 'f');
  const { value } = await cluster.member('f').registry.list({ name: 'service-' });
  expect(value.total).toBe(50);

  // All of them come back without the founders, and know each other.
  await cluster.stop();
  await cluster.startWith(['d', 'e', 'f'], 'd', 'e', 'f');
  await cluster.leader();
  await cluster.member('d').registry.register(registration('after'));
});

test('grows from one member to three', async () => {
  cluster = new MemoryCluster({}, clock);
  await cluster.startWith(['a'], 'a');
  await join('b');
  await join('c');
  await votersAre((ids) => ids.join() === 'a,b,c', 'a');
  await cluster.stop('a');
  await cluster.member('b').registry.register(registration('web'));
  // Only the first start warns, although the options are the same.
  await cluster.startWith(['a'], 'a');
  expect(cluster.logged.filter((line) => line.includes('there is no failover'))).toHaveLength(1);
});

test('a member that was started alone and lost its disk after others had joined founds no cluster of its own', async () => {
  cluster = new MemoryCluster({ listenMs: 3_000 }, clock);
  await cluster.startWith(['a'], 'a');
  await join('b');
  await join('c');
  await cluster.stop('a');
  cluster.disks.get('a')?.empty();
  await cluster.startWith(['a'], 'a');
  for (const id of ['a', 'b']) await finds(id, 'needs-replacement a');
  await expect(cluster.member('a').registry.list({})).rejects.toThrow('a had another data directory in the cluster of');
  await cluster.member('b').registry.register(registration('web'));
});

test('a member with a copy of its data directory from before others joined serves nothing until they contact it', async () => {
  cluster = new MemoryCluster({}, clock);
  await cluster.startWith(['a'], 'a');
  await cluster.member('a').registry.register(registration('early'));
  await cluster.stop('a');
  const copy = cluster.disks.get('a')?.copy() ?? new Map();
  await cluster.startWith(['a'], 'a');
  await join('b');
  await cluster.member('b').registry.register(registration('late'));
  await cluster.stop('a');
  cluster.disks.get('a')?.replaceBy(copy);
  // As if the other one needed longer than an election for its next attempt to connect.
  cluster.network.cut('b', 'a');
  cluster.settingsOf.set('a', { listenMs: 60_000 });
  await cluster.startWith(['a'], 'a');
  await cluster.leader();
  await expect(cluster.member('a').registry.list({})).rejects.toThrow('first listens for members that joined it');
  cluster.network.heal();
  expect((await cluster.member('a').failed).message).toContain('is damaged or out of date');
});

test('a copy from before others joined stops when they return, even if it has more entries than they have', async () => {
  cluster = new MemoryCluster({ snapshotEveryEntries: 30, keepEntries: 5 }, clock);
  await cluster.startWith(['a'], 'a');
  await cluster.member('a').registry.register(registration('early'));
  await cluster.stop('a');
  const copy = cluster.disks.get('a')?.copy() ?? new Map();
  await cluster.startWith(['a'], 'a');
  await join('b');
  await join('c');
  await cluster.member('b').registry.register(registration('late'));
  await cluster.stop();
  cluster.disks.get('a')?.replaceBy(copy);
  await cluster.startWith(['a'], 'a');
  const alone = cluster.member('a');
  while (alone.status().snapshotIndex < 200) await alone.registry.register(registration('alone'));
  await cluster.stop('a');
  // As in production, where a member that can be joined waits for its election timeout.
  cluster.settingsOf.set('a', { listenMs: 1 });
  await cluster.startWith(['a'], 'a');
  await cluster.leader();
  await cluster.start('b', 'c');
  expect((await cluster.member('a').failed).message).toMatch(/different histories|is damaged or out of date/);
  await cluster.member('b').registry.register(registration('web'));
});

test('a member that was away while all others were replaced finds its way back', async () => {
  await founded();
  await cluster.stop('c');
  await Promise.all([join('d'), join('e')]);
  await cluster.member('d').removeMember('a');
  await cluster.stop('a');
  await cluster.member('e').removeMember('b');
  await cluster.stop('b');
  await cluster.member('d').registry.register(registration('web'));
  await cluster.start('c');
  await votersAre((ids) => ids.join() === 'c,d,e', 'c');
});

test('a member that was away receives the log from a leader that joined meanwhile', async () => {
  await founded();
  await cluster.stop('c');
  await Promise.all([join('d'), join('e')]);
  await cluster.member('a').transferLeader('d');
  await cluster.start('c');
  await votersAre((voters) => voters.includes('d'), 'c');
});

test('a member that is configured without some founders can vote for them', async () => {
  await founded();
  const leader = await cluster.leader();
  await join('d', [leader]);
  await cluster.stop(leader);
  // Three of four members are needed.
  await cluster.member('d').registry.register(registration('web'));
});

test('members that joined elect one of them although one was away all the time', async () => {
  await founded();
  await cluster.stop('c');
  await Promise.all([join('d'), join('e')]);
  await cluster.member('d').removeMember('a');
  await cluster.member('d').removeMember('b');
  await cluster.stop();
  await cluster.start('c');
  await cluster.startWith(['c', 'd', 'e'], 'd');
  await cluster.leader();
  await cluster.member('c').registry.register(registration('web'));
});

test('a new member can ask any member of the cluster to add it', async () => {
  await founded();
  const leader = await cluster.leader();
  const follower = ids.find((id) => id !== leader) ?? '';
  await join('d', [follower]);
  expect((await cluster.member('d').cluster.status()).advice).toBeNull();
  await cluster.stop('d');
  await cluster.startWith([follower, 'd'], 'd');
  await clock.eventually(() => expect(cluster.member('d').status().leaderId).not.toBeNull());
  await cluster.member('d').transferLeader('d');
});

test('a new member that fails does not stop a cluster in which another one is lost', async () => {
  await founded();
  await cluster.stop('c');
  await isMissed('c');
  cluster.disks.set('d', new MemoryDisk());
  cluster.settingsOf.set('d', { joins: true });
  await cluster.startWith([...ids, 'd'], 'd');
  await finds('d', 'votes-delayed c');
  expect(voters('a')).toEqual(ids);
  await cluster.stop('d');
  await cluster.member('a').registry.register(registration('web'));

  await cluster.startWith([...ids, 'd'], 'd');
  await cluster.member('a').removeMember('c');
  await votersAre((voters) => voters.join() === 'a,b,d', 'a');
});

test('a member that joined learns that it was removed, even when it comes back later', async () => {
  await founded();
  await join('d');
  await join('e');
  await cluster.stop('e');
  await cluster.member('a').removeMember('d');
  await cluster.member('a').removeMember('e');
  await cluster.startWith(['a', 'b', 'c', 'e'], 'e');
  for (const id of ['d', 'e']) await finds(id, `removed ${id}`);
});

test('a founder that comes back learns that it was removed from members that are configured without it', async () => {
  await founded();
  await join('d');
  await cluster.stop('b');
  await cluster.member('a').removeMember('b');
  for (const id of ['a', 'c', 'd']) {
    await cluster.stop(id);
    await cluster.startWith(['a', 'c', 'd'], id);
    await cluster.leader();
  }
  await cluster.start('b');
  await finds('b', 'removed b');
});

test('removes the instance of a removed member, which would be listed as expired for an hour', async () => {
  await founded();
  await join('d');
  const instance = { name: 'manifest', id: 'manifest-d', version: '1.0.0', interfaces: { CLI: 'x' } };
  await cluster.member('d').registry.register(instance, { isMember: true });
  await cluster.member('a').removeMember('d');
  expect((await cluster.member('a').registry.list({ name: 'manifest' })).value.total).toBe(0);
});

test('a removed member reports its removal, and disturbs nobody', async () => {
  await founded();
  await join('d');
  const removed = (await cluster.leader()) === 'a' ? 'b' : 'a';
  const other = 'c';
  await expect(cluster.member(removed).removeMember(removed)).rejects.toThrow('Ask another member.');
  await cluster.member(other).removeMember(removed);
  await finds(removed, `removed ${removed}`);
  const { registry } = cluster.member(removed);
  const refusal = { code: 'service_unavailable', message: expect.stringContaining('was removed from the cluster') };
  await clock.eventually(() => expect(cluster.member(removed).status().leaderId).toBeNull());
  await expect(registry.list({})).rejects.toMatchObject(refusal);
  await expect(registry.register(registration('web'))).rejects.toMatchObject(refusal);
  const { term } = cluster.member(other).status();
  await cluster.member(other).registry.register(registration('web'));
  expect(cluster.member(other).status().term).toBe(term);
});

test('hands the leadership to the member that an operator names, which allows removing the leader', async () => {
  await founded();
  const leader = await cluster.leader();
  const [next = '', other = ''] = ['a', 'b', 'c'].filter((id) => id !== leader);
  await cluster.member(other).transferLeader(next);
  expect(cluster.member(other).status().leaderId).toBe(next);
  await cluster.member(other).removeMember(next);
  expect(voters(other)).toEqual([leader, other].sort());
});

test('a request to let a stopped member lead does not delay writes', async () => {
  await founded();
  const leader = await cluster.leader();
  const [stopped = '', other = ''] = ['a', 'b', 'c'].filter((id) => id !== leader);
  await cluster.stop(stopped);
  await isMissed(stopped);
  const request = cluster.member(other).transferLeader(stopped);
  const refusal = expect(request).rejects.toThrow(`${stopped} did not become the leader`);
  let isOver = false;
  void refusal.finally(() => {
    isOver = true;
  });
  while (!isOver) {
    // A leader accepts no writes while it hands the leadership over.
    expect(cluster.member(leader).status().transferTarget).toBeNull();
    await cluster.member(leader).registry.register(registration('web'));
  }
  await refusal;
});

test('refuses what is impossible or would stop the cluster', async () => {
  await founded();
  const a = cluster.member('a');
  await expect(a.removeMember('x')).rejects.toThrow('There is no member "x". The members are a, b, c.');
  await expect(a.transferLeader('x')).rejects.toThrow('There is no member "x"');
  const running = async () => (await a.cluster.status()).members.flatMap(({ id, reachable }) => (reachable ? id : []));
  await clock.eventually(async () => expect(await running()).toEqual(['a', 'b', 'c']));
  await cluster.stop('c');
  await clock.eventually(async () => expect(await running()).toEqual(['a', 'b']));
  await expect(a.removeMember('b')).rejects.toThrow('First start c, or remove it.');
  await a.removeMember('c');
  expect(voters('a')).toEqual(['a', 'b']);
});

test('a member that has moved reports the move until a majority has stored its address', async () => {
  await founded();
  await join('d');
  await cluster.stop('b', 'c', 'd');
  cluster.settingsOf.set('d', { joins: true, peerAddress: 'd:2' });
  await cluster.startWith([...ids, 'd'], 'd');
  await finds('d', 'moving d');
  await cluster.start('b');
  await clock.eventually(async () =>
    expect(codesOf((await cluster.member('d').cluster.status()).findings)).not.toContain('moving d'),
  );
  for (const id of ['a', 'b'])
    expect(cluster.member(id).status().membership.joined).toContainEqual(
      expect.objectContaining({ id: 'd', address: 'd:2' }),
    );
});

test('ignores a new member with an address that nobody can connect to', async () => {
  await founded();
  cluster.disks.set('d', new MemoryDisk());
  cluster.settingsOf.set('d', { joins: true, peerAddress: 'nowhere' });
  await cluster.startWith(['a', 'b', 'c', 'd'], 'd');
  await clock.eventually(() => expect(cluster.logged.join()).toContain('is not of the form HOST:PORT'));
  expect(cluster.member(await cluster.leader()).status().membership.joined).toEqual([]);
});

test('refuses a new member with a name that was used before', async () => {
  await founded();
  await cluster.stop('c');
  cluster.disks.set('c', new MemoryDisk());
  cluster.settingsOf.set('c', { joins: true });
  await cluster.start('c');
  await finds('c', 'name-used c');
  expect(cluster.logged.join()).toContain('its name was used before');
});

test('no lease ends while a member serves nobody, because nobody can renew it', async () => {
  cluster = new MemoryCluster({}, clock);
  await cluster.startWith(['a'], 'a');
  const ttl = { heartbeat_interval: 0.1, unhealthy_after: 0.5, remove_after: 1 };
  await cluster.member('a').registry.register({ ...registration('web'), ttl });
  await cluster.stop('a');
  // By mistake.
  cluster.settingsOf.set('a', { joins: true });
  await cluster.startWith(['a', 'b', 'c'], 'a');
  const a = cluster.member('a');
  await clock.eventually(() => expect(a.status().role).toBe('leader'));
  // Longer than the lease.
  await clock.sleep(10_000);
  expect(await a.cluster.health()).toMatchObject({ services_registered: 1, status: 'unhealthy' });
});

test('a member joins no cluster that another one has left over from an earlier test', async () => {
  await founded();
  cluster.disks.set('d', new MemoryDisk());
  await cluster.startWith(['d'], 'd');
  await cluster.member('d').registry.register(registration('test'));
  await cluster.stop('d');
  for (const id of ['d', 'e']) cluster.settingsOf.set(id, { joins: true });
  // The others are slower to connect.
  for (const id of ids) cluster.network.cut('e', id);
  await cluster.startWith([...ids, 'd', 'e'], 'd', 'e');
  await finds('e', 'join-without-cluster d');
  await finds('d', 'join-with-data d');
  cluster.network.heal();
  await votersAre((voters) => voters.includes('e'), 'a');
  expect(voters('d')).toEqual(['d']);
});

/** Starts new members that all take the place of `old`. */
async function replace(old: string, ...added: readonly string[]): Promise<void> {
  for (const id of added) {
    cluster.disks.set(id, new MemoryDisk());
    cluster.settingsOf.set(id, { joins: true, replaces: old });
  }
  await cluster.startWith([...ids, ...added], ...added);
}

test('the status shows whom a learner replaces, until it votes', async () => {
  await founded();
  await cluster.stop('b');
  await isMissed('b');
  await replace('c', 'd');
  const shown = async () => (await cluster.member('a').cluster.status()).members.find(({ id }) => id === 'd');
  await clock.eventually(async () => expect(await shown()).toMatchObject({ voter: false, replaces: 'c' }));
  await cluster.start('b');
  await clock.eventually(async () => expect(await shown()).toMatchObject({ voter: true, replaces: '' }));
});

test('the second replacement of a member gets no vote, and the status explains why', async () => {
  await founded();
  await cluster.stop('c');
  await replace('c', 'd', 'e');
  await finds('a', 'replaces-replaced');
  await clock.eventually(() => expect(cluster.logged.join()).toContain('has already replaced c'));
  expect(voters('a')).toHaveLength(3);
});

test('the replacement of a misspelled member gets no vote, and the status explains why', async () => {
  await founded();
  await replace('x', 'd');
  await finds('d', 'replaces-unknown d');
  await clock.eventually(() => expect(cluster.logged.join()).toContain('which was never a member'));
  expect(voters('a')).toEqual(ids);
});

test('a member that stores its data in memory is not advised to put its directory back', async () => {
  await founded();
  await cluster.stop('c');
  cluster.disks.set('c', Object.assign(new MemoryDisk(), { kind: 'memory' }));
  await cluster.start('c');
  await finds('c', 'needs-replacement c');
  expect((await cluster.member('c').cluster.status()).advice).toMatch(/--storage memory.* To continue, replace c/);
});

test('a removed member that is asked for another removal does not report that the majority is lost', async () => {
  await founded();
  await join('d');
  const [a, d] = [cluster.member('a'), cluster.member('d')];
  const others = async () => (await d.cluster.status()).members.filter(({ id }) => id !== 'd');
  await clock.eventually(async () => expect((await others()).every(({ version }) => version)).toBe(true));
  await a.removeMember('d');
  // Nobody reports to it any more.
  await clock.eventually(async () => expect((await others()).some(({ reachable }) => reachable)).toBe(false));
  await expect(d.removeMember('b')).rejects.toThrow('This member was removed from the cluster.');
});

test('the status of a new leader is up to date as soon as the others have read from it', async () => {
  await founded();
  const earlier = await cluster.leader();
  const next = ids.find((id) => id !== earlier) ?? '';
  const status = () => cluster.member(next).cluster.status();
  await clock.eventually(async () => expect((await status()).failures_tolerated).toBe(1));
  await cluster.member(next).transferLeader(next);
  for (const id of ids) await cluster.member(id).registry.list({});
  const { members, failures_tolerated } = await status();
  expect(members.flatMap(({ id, role }) => (role === 'leader' ? id : []))).toEqual([next]);
  expect(failures_tolerated).toBe(1);
});
