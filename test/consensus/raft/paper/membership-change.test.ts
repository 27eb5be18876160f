import { describe, expect, test } from 'vitest';
import { encodeMembership } from '../../../../src/consensus/raft/membership.ts';
import type { Membership } from '../../../../src/consensus/raft/types.ts';
import { Cluster } from '../harness/cluster.ts';
import { from, membership, restored } from '../harness/fixtures.ts';
import { LoneCore } from '../harness/lone-core.ts';

/**
 * A leader of a, b and c whose term is open, and whose log holds a committed change of membership. It takes effect when
 * the leader applies it, which is the next thing to do.
 */
function leaderBeforeChange(to: Partial<Membership>): LoneCore {
  const data = encodeMembership(membership(to));
  const core = new LoneCore(restored({ entries: [{ index: 1, term: 1, kind: 'membership', data }] }));
  core.member.appliesAtOnce = false;
  core.lead();
  core.step(from.accepted(2, { term: 2 }), from.accepted(2, { from: 'c', term: 2 }));
  core.take();
  expect(core.status).toMatchObject({ termOpened: true, membership: { voters: ['a', 'b', 'c'] } });
  return core;
}

function change(core: LoneCore): void {
  core.member.applyHandedOut();
  core.member.appliesAtOnce = true;
  core.member.pump();
}

const followed = (core: LoneCore) => core.status.progress.map(({ id, learner }) => (learner ? `${id} learns` : id));

describe('a leader whose membership changes (dissertation, chapter 4)', () => {
  test('sends the log to a new member, and gives it time to answer', () => {
    const core = leaderBeforeChange({ voters: ['0', 'a', 'b', 'c', 'd'] });
    core.tick(8);
    core.step(from.heartbeatAnswer({ term: 2 }));
    change(core);
    expect(followed(core)).toEqual(['0', 'b', 'c', 'd']);
    const appends = core.take('append-request').filter(({ to }) => to === '0' || to === 'd');
    expect(appends.map(({ prevLogIndex }) => prevLogIndex)).toEqual([2, 2]);
    // c is long silent and b is not; a, b and the newcomers are a quorum that may still answer.
    core.tick(9);
    expect(core.status.role).toBe('leader');
    core.tick(1);
    expect(core.status.role).toBe('follower');
  });

  test('forgets a member that has left, and ignores its later messages', () => {
    const core = leaderBeforeChange({ voters: ['a', 'b'] });
    change(core);
    core.propose('x');
    expect(followed(core)).toEqual(['b']);
    expect(core.take('append-request').map(({ to }) => to)).toEqual(['b']);
    core.step(from.accepted(3, { from: 'c', term: 2 }), from.heartbeatAnswer({ from: 'c', term: 2 }));
    expect(core.status.commitIndex).toBe(2);
  });

  test('sends the log to a learner and does not count it', () => {
    const core = leaderBeforeChange({ voters: ['a', 'b'], learners: ['c', 'd'] });
    change(core);
    expect(followed(core)).toEqual(['b', 'c learns', 'd learns']);
    core.propose('x');
    core.step(from.accepted(3, { from: 'c', term: 2 }));
    expect(core.status.commitIndex).toBe(2);
    core.step(from.accepted(3, { term: 2 }));
    expect(core.status.commitIndex).toBe(3);
  });

  test('needs both halves while the change is joint', () => {
    const core = leaderBeforeChange({ voters: ['a', 'd', 'e'], votersOutgoing: ['a', 'b', 'c'] });
    change(core);
    core.propose('x');
    core.step(from.accepted(3, { term: 2 }), from.accepted(3, { from: 'c', term: 2 }));
    expect(core.status.commitIndex).toBe(2);
    core.step(from.accepted(3, { from: 'd', term: 2 }));
    expect(core.status.commitIndex).toBe(3);
  });

  test('quorum recount: confirms reads again', () => {
    const core = leaderBeforeChange({ voters: ['a'] });
    core.read(7);
    expect(core.reads).toEqual([]);
    change(core);
    expect(core.reads).toEqual([{ context: 7, index: 2 }]);
  });

  test('gives up the transfer to a successor that may not lead any more', () => {
    const core = leaderBeforeChange({ voters: ['a', 'b'], learners: ['c'] });
    core.transferTo('c');
    expect(core.status.transferTarget).toBe('c');
    change(core);
    expect(core.status.transferTarget).toBeNull();
    core.transferTo('b');
    expect(core.status.transferTarget).toBe('b');
  });

  test('keeps the transfer to one that still may', () => {
    const core = leaderBeforeChange({ voters: ['a', 'b'] });
    core.transferTo('b');
    change(core);
    expect(core.status.transferTarget).toBe('b');
  });

  test('leads without a vote when it has no place in it, until another voter can take over', () => {
    const core = leaderBeforeChange({ voters: ['b', 'c'] });
    core.propose('x');
    change(core);
    core.step(from.accepted(3, { from: 'c', term: 2 }));
    expect(core.status).toMatchObject({ role: 'leader', commitIndex: 2 });
    core.take();
    core.tick(1);
    expect(core.only('timeout-now').to).toBe('c');
    expect(core.propose('y')).toMatchObject({ reason: 'transferring' });
    core.step(from.voteRequest({ from: 'c', term: 3, lastLogIndex: 3, lastLogTerm: 2, transfer: true }));
    core.tick(50);
    expect(core.status).toMatchObject({ role: 'follower', term: 3 });
  });
});

describe('a leader that is asked to change the membership', () => {
  const next = { voters: ['a', 'b', 'd'], learners: [], joined: [] };
  const joint = membership({ voters: ['a', 'b', 'd'], votersOutgoing: ['a', 'b', 'c'] });

  test('does so in two entries, and adds the second one by itself', () => {
    const core = new LoneCore();
    core.leadOpened();
    const { lastIndex, term } = core.status;
    expect(core.changeMembership(next)).toBe('begun');
    core.step(from.accepted(lastIndex + 1, { term }));
    expect(core.status.membership).toEqual(joint);
    core.tick(1);
    core.step(from.accepted(lastIndex + 2, { term }), from.accepted(lastIndex + 2, { from: 'd', term }));
    expect(core.status.membership).toEqual(membership({ voters: ['a', 'b', 'd'] }));
  });

  test('completes the change of its predecessor', () => {
    const core = new LoneCore(restored({ membership: joint }));
    core.campaign();
    core.step(from.voteResponse(), from.voteResponse({ from: 'd' }));
    core.tick(1);
    expect(core.status).toMatchObject({ role: 'leader', lastIndex: 1 });
    core.step(from.accepted(1), from.accepted(1, { from: 'd' }));
    core.tick(1);
    expect(core.status.lastIndex).toBe(2);
  });

  test('a candidate learns from a member that left that it does not need its vote', () => {
    const leaving = [membership({ voters: ['a'], votersOutgoing: ['a', 'b'] }), membership({ voters: ['a'] })];
    const entries = leaving.map((value, i) => {
      return { index: i + 1, term: 1, kind: 'membership' as const, data: encodeMembership(value) };
    });
    // Its disk does not say that the second entry is committed.
    const core = new LoneCore(restored({ voters: ['a', 'b'], entries, commitIndex: 1 }));
    core.timeOut();
    expect(core.status.role).toBe('pre-candidate');
    core.step(from.preVoteResponse({ term: 1, granted: false, commitIndex: 2, commitTerm: 1 }));
    core.tick(20);
    expect(core.status.role).toBe('leader');
  });

  test('a learner with the longest log finds out that it votes, although the leader is lost', () => {
    const before = membership({ voters: ['a', 'b', 'c'], learners: ['d'] });
    const cluster = new Cluster({ ids: ['a', 'b', 'c', 'd'], membership: before });
    cluster.elect('a');
    cluster.changeMembership('a', { voters: ['a', 'b', 'c', 'd'], learners: [], joined: [] });
    for (const id of ['b', 'c']) cluster.deliver('a', id);
    cluster.propose('a', 'only d receives this');
    cluster.deliver('a', 'd');
    cluster.cut('a', 'd');
    cluster.deliver('b', 'a');
    cluster.tick('a', 3);
    // Only a heartbeat tells b that it needs the vote of d from now on.
    cluster.inFlight = cluster.inFlight.filter(({ type }) => type === 'heartbeat-request');
    cluster.deliver('a', 'b');
    cluster.crash('a');
    expect([cluster.status('b').membership.voters, cluster.status('d').membership]).toEqual([
      ['a', 'b', 'c', 'd'],
      before,
    ]);
    cluster.passUntil(() => cluster.leaderId === 'd');
  });

  test('a candidate learns what is committed in its own log, and not what another log has', () => {
    const core = new LoneCore(restored({ terms: [1, 1], commitIndex: 1 }));
    core.timeOut();
    core.step(from.preVoteResponse({ term: 2, granted: false, commitIndex: 2, commitTerm: 2 }));
    expect(core.status.commitIndex).toBe(1);
  });

  test('makes one change at a time, and none before it has committed in its term', () => {
    const core = new LoneCore();
    expect(core.changeMembership(next)).toBe('not-leader');
    core.lead();
    expect(core.changeMembership(next)).toBe('busy');
    core.step(from.accepted(1));
    expect(core.changeMembership(next)).toBe('begun');
    expect(core.changeMembership(next)).toBe('busy');
    core.step(from.accepted(2));
    expect(core.status.membership).toEqual(joint);
    expect(core.changeMembership(next)).toBe('busy');
  });
});
