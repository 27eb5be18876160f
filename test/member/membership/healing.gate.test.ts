import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { changed, completed, memberIds } from '../../../src/consensus/raft/membership.ts';
import type { JoinedMember, LearnerRole, NextMembership, RaftStatus } from '../../../src/consensus/raft/types.ts';
import { decodeMember, encodeMember, format, memberPath } from '../../../src/consensus/storage/member-file.ts';
import type { PeerMessage } from '../../../src/consensus/transport/transport.ts';
import { MembershipKeeper, memberRoleOf } from '../../../src/member/membership/membership-keeper.ts';
import { membership } from '../../consensus/raft/harness/fixtures.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';
import { raisedState } from '../raised-state.ts';
import { testContext, testReports } from '../test-context.ts';

const joiner = (id: string, role?: LearnerRole): JoinedMember => ({ id, incarnation: 'new', address: `${id}:1`, role });

/** The leader a of the founders a, b and c. Its changes are complete at once. */
function leading(...joining: readonly JoinedMember[]) {
  const state = { term: 1, silent: [] as string[], hanging: '', members: membership({ voters: ids }) };
  const replaces = new Map<string, string>();
  let lastIndex = 9;
  const status = () => {
    const progress = memberIds(state.members)
      .filter((id) => id !== 'a')
      .map((id) => ({
        id,
        mode: 'replicate',
        matchIndex: id === state.hanging ? 1 : lastIndex,
        recentlyActive: !state.silent.includes(id),
      }));
    const { term, members } = state;
    return {
      id: 'a',
      role: 'leader',
      term,
      commitIndex: 9,
      stableIndex: lastIndex,
      lastIndex,
      membership: members,
      progress,
    } as unknown as RaftStatus;
  };
  const changeMembership = (next: NextMembership) => {
    state.members = completed(changed(state.members, next));
    return 'begun' as const;
  };
  const context = testContext({
    state: raisedState(),
    settings: { replaceAfterMs: 10_000 },
    raft: { status, changeMembership, transferLeadership: vi.fn() },
    propose: () => void lastIndex++,
  });
  const keeper = new MembershipKeeper(context, {
    reports: testReports({ replacedBy: (id) => replaces.get(id) ?? '' }),
    founding: { founders: ids.map((id) => ({ id, incarnation: 'old' })) },
    levels: { canApplyLog: () => true },
  });
  for (const member of joining) keeper.join(member);
  const pass = (seconds: number, ...silent: string[]) => {
    state.silent = silent;
    for (let second = 0; second < seconds; second++) keeper.tick();
    return state.members.voters.join('');
  };
  return { state, keeper, pass, replaces };
}

describe('a standby', () => {
  test('swaps roles with a voter that stays silent, and a replica never does', () => {
    const { pass } = leading(joiner('r', 'replica'), joiner('s', 'standby'));
    expect(pass(10, 'c')).toBe('abc');
    expect(pass(1, 'c')).toBe('abs');
    expect(pass(30)).toBe('abs');
    expect(pass(11, 'b')).toBe('acs');
    expect(pass(30, 'b', 'c')).toBe('acs');
  });

  test('replaces nobody because of restarts, or of silence in earlier terms', () => {
    const { pass, state } = leading(joiner('s', 'standby'));
    for (const id of ['b', 'c', 'b', 'c']) expect(pass(9, id)).toBe('abc');
    state.term++;
    expect(pass(9, 'c')).toBe('abc');
  });

  test('replaces nobody while the new majority would depend on it', () => {
    expect(leading(joiner('s', 'standby')).pass(30, 'b', 'c')).toBe('abc');
  });

  test('takes the place of a member that began to rejoin and did not return', () => {
    const { pass, keeper } = leading(joiner('s', 'standby'));
    pass(4, 'c');
    keeper.join(joiner('c'), 'old');
    expect(pass(1, 'c')).toBe('ab');
    expect(pass(10, 'c')).toBe('abs');
    expect(pass(5)).toBe('abs');
  });

  test('is not added with an unknown role', () => {
    const { state } = leading(joiner('x', 'returning'), joiner('y', 'king' as LearnerRole));
    expect(state.members.learners).toEqual([]);
  });
});

test.each([
  ['a voter whose place a standby has taken', 'c', undefined, 'abs', 'standby'],
  ['a standby that votes by now', 's', 'standby', 'abn', 'voter'],
  ['a replica, without a role of its own', 'r', undefined, 'abs', 'replica'],
] as const)('the replacement of %s gets the present role of that member', (_, old, invitedAs, voters, role) => {
  const { pass, keeper, state, replaces } = leading(joiner('r', 'replica'), joiner('s', 'standby'));
  expect(pass(11, 'c')).toBe('abs');
  replaces.set('n', old);
  keeper.join(joiner('n', invitedAs));
  expect(pass(3, 'c')).toBe(voters);
  expect(memberRoleOf(state.members, 'n')).toBe(role);
  expect(memberIds(state.members)).not.toContain(old);
});

test.each([
  ['a new member', undefined, '', 'abcn'],
  ['a replacement', undefined, 'c', 'abn'],
  ['a standby', 'standby', '', 'abn'],
] as const)('%s gets no vote while it responds and stores nothing', (_, role, old, voters) => {
  const { pass, keeper, state, replaces } = leading();
  const silent = role ? ['c'] : [];
  pass(2);
  state.hanging = 'n';
  replaces.set('n', old);
  keeper.join(joiner('n', role));
  expect(pass(30, ...silent)).toBe('abc');
  state.hanging = '';
  expect(pass(1, ...silent)).toBe(voters);
});

describe('a new data directory with the name of a member', () => {
  test('gets the name after the lost one has given up its vote, and late requests change nothing', () => {
    const { pass, keeper, state } = leading();
    pass(4, 'c');
    keeper.join(joiner('c'), 'old');
    expect(state.members).toMatchObject({ voters: ['a', 'b'], joined: [{ incarnation: 'old' }] });
    keeper.join(joiner('c'), 'old');
    pass(4, 'c');
    keeper.join({ ...joiner('c'), incarnation: 'late' }, 'old');
    expect(state.members).toMatchObject({ learners: ['c'], joined: [{ incarnation: 'new', generation: 1 }] });
    expect(pass(1)).toBe('abc');
  });

  test.each([
    ['the member responds', 'c', []],
    ['the member leads', 'a', []],
    ['the others are no majority', 'c', ['b', 'c']],
  ])('is refused while %s', (_, id, silent) => {
    const { pass, keeper, state } = leading();
    pass(30, ...silent);
    keeper.join(joiner(id), 'old');
    expect(state.members).toEqual(membership({ voters: ids }));
  });

  test('is refused after the member was removed', () => {
    const { pass, keeper, state } = leading();
    for (let i = 0; i < 2; i++) keeper.request({ type: 'operator-request', remove: 'c', lead: '', join: null });
    pass(30, 'c');
    keeper.join(joiner('c'), 'old');
    expect(state.members).toEqual(membership({ voters: ['a', 'b'] }));
  });

  /** A stopped cluster whose members may rejoin. */
  async function stopped() {
    const cluster = new MemoryCluster({ rejoins: true });
    onTestFinished(() => cluster.stop());
    await cluster.start();
    await cluster.member(await cluster.leader()).registry.list({});
    await expect.poll(() => ids.every((id) => cluster.member(id).status().appliedIndex > 0)).toBe(true);
    await cluster.stop();
    const files = new Map(cluster.disks.get('a')?.copy());
    return { cluster, files, record: decodeMember(files.get(memberPath) ?? Buffer.alloc(0)) };
  }

  test('does not vote in place of the lost one at a member that missed the change', async () => {
    const { cluster, record } = await stopped();
    await cluster.start('a');
    const { term } = cluster.member('a').status();
    const successor = cluster.network.transport('b', { peers: ids });
    onTestFinished(() => successor.close());
    const later = membership({ voters: ids, joined: [{ ...joiner('b'), generation: 1 }] });
    const { founders } = record;
    const introduction = { configured: ids, founders, founded: true, joins: false, address: 'b:1' };
    const known = { vouches: false, commitIndex: 0, commitTerm: 0, acknowledgedTerm: 0, acknowledgedIndex: 0 };
    const requests: string[] = [];
    const acknowledged: number[] = [];
    const receive = (_from: string, _incarnation: string, message: PeerMessage) => {
      if (message.type !== 'pre-vote-request' && message.type !== 'vote-request') return;
      requests.push(message.type);
      acknowledged.push(message.acknowledgedIndex);
      successor.send('a', { type: 'introduction', ...introduction, membership: later, appliedIndex: 99 });
      successor.send('a', { ...cluster.member('a').cluster.ownReport(), appliedIndex: 99 });
      successor.send('a', { type: 'pre-vote-response', from: 'b', to: 'a', term: term + 1, granted: true, ...known });
    };
    const handler = { receive, connected() {}, unreachable() {}, exited() {}, refused() {} };
    await successor.start({ clusterId: 'test', nodeId: 'b', incarnation: 'new' }, handler);
    await expect.poll(() => requests.length).toBeGreaterThan(2);
    expect(requests).not.toContain('vote-request');
    // The lost directory would take this as proof that it has lost entries.
    expect(acknowledged).not.toContain(99);

    // It may lead, because a learns of the change only from a leader.
    const append = { prevLogIndex: 0, prevLogTerm: 0, commitIndex: 0, entries: [] };
    successor.send('a', { type: 'append-request', from: 'b', to: 'a', term: term + 5, ...append });
    await expect.poll(() => cluster.member('a').status().term).toBe(term + 5);
  });

  test('is ready only when it votes, so that the next member can lose its data then', async () => {
    const { cluster } = await stopped();
    cluster.disks.get('c')?.empty();
    await cluster.start();
    const member = cluster.member('c');
    const whenReady = async () => ((await member.cluster.health()).status === 'healthy' ? member.status() : undefined);
    const ready = await waitFor(whenReady, { what: 'readiness', everyMs: 1 });
    expect(ready.membership).toMatchObject({ voters: ids, votersOutgoing: [] });
  });

  test('does not take the place of data that another release wrote', async () => {
    const { cluster, files, record } = await stopped();
    cluster.disks.get('a')?.replaceBy(files.set(memberPath, encodeMember(record, format + 1)));
    await expect(cluster.start('a')).rejects.toThrow('written by a newer version');
  });

  test('leaves damaged files in place and explains why while there is no majority', async () => {
    const { cluster, files } = await stopped();
    cluster.disks.get('a')?.replaceBy(files.set(memberPath, Buffer.from('damaged')));
    await cluster.start('a', 'b');
    const { advice } = await cluster.member('a').cluster.status();
    expect(advice).toMatch(/rejoins when a majority .* member.json fails its checksum/);
    await cluster.stop();
    expect(cluster.disks.get('a')?.copy()).toEqual(files);
  });
});
