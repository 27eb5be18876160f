import { expect, test, vi } from 'vitest';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import type { Founder, PeerProgress, RaftStatus } from '../../../src/consensus/raft/types.ts';
import type { Reports } from '../../../src/member/context/member-context.ts';
import {
  canLoseNewVoter,
  MembershipKeeper,
  memberRoleOf,
  uselessReplacement,
} from '../../../src/member/membership/membership-keeper.ts';
import { raisedState } from '../raised-state.ts';
import { testContext, testReports } from '../test-context.ts';

/** The keeper of the leader `a`. The other voters have the whole log, unless `peers` says otherwise. */
function leading(
  voters: readonly string[],
  peers: Readonly<Record<string, Partial<PeerProgress>>> = {},
  { founders = [], ...reports }: Partial<Reports> & { readonly founders?: readonly Founder[] } = {},
) {
  const progress = [...new Set([...voters.slice(1), ...Object.keys(peers)])].map((id) => {
    return { id, mode: 'replicate', recentlyActive: true, learner: !voters.includes(id), matchIndex: 9, ...peers[id] };
  });
  const membership = { ...initialMembership(voters) };
  const status = { id: 'a', role: 'leader', commitIndex: 9, lastIndex: 9, stableIndex: 9, membership, progress };
  const core = {
    status: () => status as unknown as RaftStatus,
    changeMembership: vi.fn(),
    transferLeadership: vi.fn(),
  };
  const propose = vi.fn();
  const context = testContext({ state: raisedState(), raft: core, propose });
  const { logger } = context.facilities;
  const keeper = new MembershipKeeper(context, {
    reports: testReports(reports),
    founding: { founders },
    levels: { canApplyLog: () => true },
  });
  const ask = (wish: { remove?: string; lead?: string }) =>
    keeper.request({ type: 'operator-request', remove: '', lead: '', join: null, ...wish });
  /** The leader adds an entry, and these members store it. */
  const store = (...ids: string[]) => {
    status.lastIndex++;
    if (status.stableIndex === status.lastIndex - 1) status.stableIndex++;
    for (const peer of progress) if (ids.includes(peer.id)) peer.matchIndex = status.lastIndex;
  };
  return { keeper, core, status, logger, propose, ask, store };
}

test('refusing a member under many names does not fill the log', () => {
  const { keeper, core, logger } = leading(['a'], {}, { founders: [{ id: 'a', incarnation: 'old' }] });
  const warned = vi.spyOn(logger, 'warn');
  keeper.join({ id: 'a', incarnation: 'new', address: 'a:8503' });
  for (let i = 0; i < 1_000; i++) keeper.join({ id: `n-${i}`, incarnation: 'new', address: `invalid-${i}` });
  expect(warned.mock.calls.map(([about]) => (about as { peer: string }).peer)).toEqual(['a', 'n-0']);
  expect(core.changeMembership).not.toHaveBeenCalled();
});

test('a request to add a member without a name is refused, because the core would stop the leader', () => {
  const { keeper, core } = leading(['a']);
  keeper.join({ id: '', incarnation: 'new', address: 'b:8503' });
  expect(core.changeMembership).not.toHaveBeenCalled();
});

test('members that join and fail one after another never outvote those that work', () => {
  const working = ['a', 'b', 'c'];
  const voters = [...working];
  for (let i = 0; i < 10; i++) if (canLoseNewVoter(voters, working, [`n-${i}`])) voters.push(`n-${i}`);
  expect(voters).toEqual(['a', 'b', 'c', 'n-0', 'n-1']);
});

test('a leader that is to be removed first hands over the leadership, so that writes do not wait for an election timeout', () => {
  const { core, ask, store } = leading(['a', 'b', 'c'], { b: { matchIndex: 8 } });
  ask({ remove: 'a' });
  ask({ remove: 'a' });
  expect(core.transferLeadership).toHaveBeenCalledWith('c');
  expect(core.changeMembership).not.toHaveBeenCalled();
  ask({ remove: 'b' });
  store('c');
  ask({ remove: 'b' });
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'c'] }));
});

test.each([
  ['b', 'c'],
  ['bc', 'b'],
])('with %s drained, a leader that is replaced or removed hands over to %s', (drained, successor) => {
  const reports = { replacedBy: () => 'a', isDrained: (id: string) => drained.includes(id) };
  const { keeper, core, status, ask } = leading(['a', 'b', 'c'], { n: {} }, reports);
  status.membership.learners = ['n'];
  keeper.tick();
  ask({ remove: 'a' });
  ask({ remove: 'a' });
  expect(core.transferLeadership.mock.calls).toEqual([[successor], [successor]]);
});

test('a member that responds and stores nothing does not count for a removal, a new voter or the leadership', () => {
  const { keeper, core, status, ask, store } = leading(['a', 'b', 'c'], { b: { matchIndex: 8 }, d: {} });
  keeper.tick();
  status.membership.learners = ['d'];
  keeper.tick();
  ask({ remove: 'c' });
  ask({ lead: 'b' });
  expect(core.changeMembership).not.toHaveBeenCalled();
  expect(core.transferLeadership).not.toHaveBeenCalled();
  ask({ remove: 'b' });
  store('c');
  ask({ remove: 'b' });
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'c'] }));
});

test('a leader whose own disk hangs does not remove a member that the cluster needs', () => {
  const { keeper, core, status, ask } = leading(['a', 'b', 'c']);
  status.stableIndex = 8;
  keeper.tick();
  keeper.tick();
  ask({ remove: 'b' });
  expect(core.changeMembership).not.toHaveBeenCalled();
  ask({ remove: 'a' });
  ask({ remove: 'a' });
  expect(core.transferLeadership).toHaveBeenCalled();
});

test('a voter that failed a moment ago, and still seems active, does not count for a removal', () => {
  const { core, propose, ask, store } = leading(['a', 'b', 'c']);
  ask({ remove: 'b' });
  store('b');
  ask({ remove: 'b' });
  expect(core.changeMembership).not.toHaveBeenCalled();
  expect(propose).toHaveBeenCalledOnce();
  store('c');
  ask({ remove: 'b' });
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'c'] }));
});

test('a leader whose own disk has just begun to hang does not count for a removal', () => {
  const { core, status, ask, store } = leading(['a', 'b', 'c']);
  ask({ remove: 'b' });
  store('b', 'c');
  status.stableIndex = 9;
  ask({ remove: 'b' });
  expect(core.changeMembership).not.toHaveBeenCalled();
});

test('two removals at the same time do not block each other', () => {
  const { core, ask, store } = leading(['a', 'b', 'c', 'd', 'e']);
  for (const remove of ['d', 'e', 'd', 'e']) {
    ask({ remove });
    store('b', 'c');
  }
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'b', 'c', 'e'] }));
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'b', 'c', 'd'] }));
});

test('a leader that is to be removed finishes another removal first, so that the two do not hand over to each other', () => {
  const { core, status, ask, store } = leading([...'abcde']);
  for (const remove of 'abab') {
    ask({ remove });
    store(...'bcde');
  }
  expect(core.transferLeadership).not.toHaveBeenCalled();
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: [...'acde'] }));
  status.membership = initialMembership([...'acde']);
  ask({ remove: 'a' });
  expect(core.transferLeadership).toHaveBeenCalled();
});

test('a removal that is repeated later does not rely on what the voters stored for the first one', () => {
  const { keeper, core, ask, store } = leading(['a', 'b', 'c']);
  ask({ remove: 'b' });
  store('b', 'c');
  for (let i = 0; i < 3; i++) keeper.tick();
  ask({ remove: 'b' });
  expect(core.changeMembership).not.toHaveBeenCalled();
});

/** `x` was removed. */
const founders = [{ id: 'x', incarnation: '' }];

/** What the leader `a` does when the learner `n` has caught up. */
function afterTick(voters: readonly string[], replaces: string | null, stopped: readonly string[] = []) {
  const peers = Object.fromEntries(stopped.map((id) => [id, { recentlyActive: false }]));
  const { keeper, core, status } = leading(
    voters,
    { ...peers, n: {} },
    { founders, replacedBy: (id) => (id === 'n' ? replaces : '') },
  );
  if (replaces === 's') status.membership.joined = [{ id: 's', incarnation: '', address: '', role: 'standby' }];
  status.membership.learners = ['n', ...status.membership.joined.map(({ id }) => id)];
  keeper.tick();
  const changes = core.changeMembership.mock.calls.map(
    ([next]) =>
      `voters ${next.voters.join('')}${next.learners.map((id: string) => ` ${memberRoleOf(next, id)} ${id}`)}`,
  );
  return [...changes, ...core.transferLeadership.mock.calls.map(([to]) => `leader ${to}`)];
}

test.each([
  ['takes the place of a running member in one change', 'abc', 'c', '', ['voters abn']],
  ['takes the place of a stopped member in one change', 'abc', 'c', 'c', ['voters abn']],
  ['waits while the majority would depend on it', 'abc', 'c', 'b', []],
  ['does not wait for a member that the majority does not need', 'abcde', 'e', 'de', ['voters abcdn']],
  ['lets the leader that it replaces hand over first', 'abc', 'a', '', ['leader b']],
  ['takes the place of the only member', 'a', 'a', '', ['voters n']],
  ['does not vote if the old member has become a standby', 'abc', 's', '', ['voters abc standby n']],
  ['is added if the old member has left', 'abc', 'x', '', ['voters abcn']],
  ['gets no vote if the old member never existed', 'abc', 'y', '', []],
  ['gets no vote before it has reported whom it replaces', 'abc', null, '', []],
])('a replacement %s', (_title, voters, replaces, stopped, expected) => {
  expect(afterTick([...voters], replaces, [...stopped])).toEqual(expected);
});

test('only one of two replacements of a removed member gets its vote', () => {
  const replacedBy = (id: string) => ('mn'.includes(id) ? 'x' : '');
  const { keeper, core, status } = leading(['a', 'b'], { m: {}, n: {} }, { founders, replacedBy });
  status.membership.learners = ['m', 'n'];
  keeper.tick();
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'b', 'm'] }));
});

test.each([
  ['standby', 'standby', 'abc'],
  ['replica', 'replica', 'abc'],
  ['returning', 'voter', 'abcn'],
] as const)('the replacement of a member that was removed with the role %s is a %s', (role, expected, voters) => {
  const { keeper, core, status } = leading([...'abc'], { n: {} }, { replacedBy: (id) => (id === 'n' ? 'x' : '') });
  status.membership.joined = [{ id: 'x', incarnation: '', address: '', role }];
  status.membership.learners = ['n'];
  keeper.tick();
  const [next] = core.changeMembership.mock.lastCall ?? [];
  expect([memberRoleOf(next, 'n'), next.voters.join('')]).toEqual([expected, voters]);
});

test('the replacement of an unfinished replacement gets no vote, and the advice explains why', () => {
  const reports = { replacedBy: (id: string) => ({ m: 'c', n: 'm' })[id] ?? '' };
  const { keeper, core, status } = leading([...'abc'], { m: { recentlyActive: false }, n: {} }, reports);
  status.membership.learners = ['m', 'n'];
  keeper.tick();
  expect(core.changeMembership).not.toHaveBeenCalled();
  expect(uselessReplacement('n', status.membership, [], reports)?.code).toBe('replaces-learner');
});

test('no removal begins while the others are too few to continue', () => {
  const { core, ask, store } = leading(['a', 'b', 'c'], { c: { recentlyActive: false } });
  for (const remove of ['a', 'b']) {
    ask({ remove });
    // It stored this entry just before it failed.
    store('b', 'c');
    ask({ remove });
  }
  expect(core.transferLeadership).not.toHaveBeenCalled();
  expect(core.changeMembership).not.toHaveBeenCalled();
});
