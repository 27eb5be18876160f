import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import { canLoseNewVoter, MembershipKeeper, memberRoleOf } from '../../src/node/membership-keeper.ts';
import type { RaftStatus } from '../../src/raft/types.ts';

test('refusing a member under many names does not fill the log', () => {
  const logger = pino({ level: 'silent' });
  const warned = vi.spyOn(logger, 'warn');
  const membership = { voters: ['a'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };
  const status = { role: 'leader', membership } as unknown as RaftStatus;
  const core = { status: () => status, changeMembership: vi.fn(), transferLeadership: vi.fn() };
  const keeper = new MembershipKeeper(
    {
      core,
      founders: () => [{ id: 'a', incarnation: 'old' }],
      hasRoles: () => true,
      canApplyLog: () => true,
      replacedBy: () => '',
      writeEntry: vi.fn(),
    },
    logger,
  );
  keeper.join({ id: 'a', incarnation: 'new', address: 'a:8503' });
  for (let i = 0; i < 1_000; i++) keeper.join({ id: `n-${i}`, incarnation: 'new', address: `invalid-${i}` });
  expect(warned.mock.calls.map(([about]) => (about as { peer: string }).peer)).toEqual(['a', 'n-0']);
  expect(core.changeMembership).not.toHaveBeenCalled();
});

test('a request to add a member without a name is refused, because the core would stop the leader', () => {
  const membership = { voters: ['a'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };
  const status = { role: 'leader', membership } as unknown as RaftStatus;
  const core = { status: () => status, changeMembership: vi.fn(), transferLeadership: vi.fn() };
  const host = { hasRoles: () => true, canApplyLog: () => true, replacedBy: () => '', writeEntry: vi.fn() };
  const keeper = new MembershipKeeper({ ...host, core, founders: () => [] }, pino({ level: 'silent' }));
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
  const membership = { voters: ['a', 'b', 'c'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };
  const follower = { mode: 'replicate', recentlyActive: true, learner: false, matchIndex: 8 };
  const progress = [
    { ...follower, id: 'b' },
    { ...follower, id: 'c', matchIndex: 9 },
  ];
  const status = { id: 'a', role: 'leader', stableIndex: 9, membership, progress } as unknown as RaftStatus;
  const core = { status: () => status, changeMembership: vi.fn(), transferLeadership: vi.fn() };
  const keeper = new MembershipKeeper(
    {
      core,
      founders: () => [],
      hasRoles: () => true,
      canApplyLog: () => true,
      replacedBy: () => '',
      writeEntry: vi.fn(),
    },
    pino({ level: 'silent' }),
  );
  keeper.request({ type: 'operator-request', remove: 'a', lead: '', join: null });
  expect(core.transferLeadership).toHaveBeenCalledWith('c');
  expect(core.changeMembership).not.toHaveBeenCalled();
  keeper.request({ type: 'operator-request', remove: 'b', lead: '', join: null });
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'c'] }));
});

test('a member that responds and stores nothing does not count for a removal, a new voter or the leadership', () => {
  const membership = { voters: ['a', 'b', 'c'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };
  const follower = { mode: 'replicate', recentlyActive: true, learner: false, matchIndex: 9 };
  const progress = [
    { ...follower, id: 'b', matchIndex: 8 },
    { ...follower, id: 'c' },
    { ...follower, id: 'd', learner: true },
  ];
  let status = {
    id: 'a',
    role: 'leader',
    commitIndex: 9,
    lastIndex: 9,
    stableIndex: 9,
    membership,
    progress,
  } as unknown as RaftStatus;
  const core = { status: () => status, changeMembership: vi.fn(), transferLeadership: vi.fn() };
  const keeper = new MembershipKeeper(
    {
      core,
      founders: () => [],
      hasRoles: () => true,
      canApplyLog: () => true,
      replacedBy: () => '',
      writeEntry: vi.fn(),
    },
    pino({ level: 'silent' }),
  );
  keeper.tick();
  status = { ...status, membership: { ...membership, learners: ['d'] } };
  keeper.tick();
  keeper.request({ type: 'operator-request', remove: 'c', lead: '', join: null });
  keeper.request({ type: 'operator-request', remove: '', lead: 'b', join: null });
  expect(core.changeMembership).not.toHaveBeenCalled();
  expect(core.transferLeadership).not.toHaveBeenCalled();
  keeper.request({ type: 'operator-request', remove: 'b', lead: '', join: null });
  expect(core.changeMembership).toHaveBeenCalledWith(expect.objectContaining({ voters: ['a', 'c'] }));
});

test('a leader whose own disk hangs does not remove a member that the cluster needs', () => {
  const membership = { voters: ['a', 'b', 'c'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };
  const progress = ['b', 'c'].map((id) => ({
    id,
    mode: 'replicate',
    recentlyActive: true,
    learner: false,
    matchIndex: 9,
  }));
  const status = {
    id: 'a',
    role: 'leader',
    commitIndex: 9,
    stableIndex: 8,
    membership,
    progress,
  } as unknown as RaftStatus;
  const core = { status: () => status, changeMembership: vi.fn(), transferLeadership: vi.fn() };
  const keeper = new MembershipKeeper(
    {
      core,
      founders: () => [],
      hasRoles: () => true,
      canApplyLog: () => true,
      replacedBy: () => '',
      writeEntry: vi.fn(),
    },
    pino({ level: 'silent' }),
  );
  keeper.tick();
  keeper.tick();
  keeper.request({ type: 'operator-request', remove: 'b', lead: '', join: null });
  expect(core.changeMembership).not.toHaveBeenCalled();
  keeper.request({ type: 'operator-request', remove: 'a', lead: '', join: null });
  expect(core.transferLeadership).toHaveBeenCalled();
});

/** What the leader `a` does when the learner `n` has caught up. */
function afterTick(voters: readonly string[], replaces: string | null, stopped: readonly string[] = []) {
  // `s` is a standby.
  const joined = replaces === 's' ? [{ id: 's', role: 'standby' }] : [];
  const learners = ['n', ...joined.map(({ id }) => id)];
  const membership = { voters, votersOutgoing: [], learners, learnersNext: [], joined };
  const progress = [...voters.slice(1), 'n'].map((id) => {
    return { id, mode: 'replicate', recentlyActive: !stopped.includes(id), learner: id === 'n', matchIndex: 9 };
  });
  const status = {
    id: 'a',
    role: 'leader',
    commitIndex: 9,
    lastIndex: 9,
    stableIndex: 9,
    membership,
    progress,
  } as unknown as RaftStatus;
  const core = { status: () => status, changeMembership: vi.fn(), transferLeadership: vi.fn() };
  const host = {
    core,
    founders: () => [],
    hasRoles: () => true,
    canApplyLog: () => true,
    replacedBy: () => replaces,
    writeEntry: vi.fn(),
  };
  new MembershipKeeper(host, pino({ level: 'silent' })).tick();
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
  ['gets no vote before it has reported whom it replaces', 'abc', null, '', []],
])('a replacement %s', (_title, voters, replaces, stopped, expected) => {
  expect(afterTick([...voters], replaces, [...stopped])).toEqual(expected);
});
