import { describe, expect, test } from 'vitest';
import { DataLossError, DifferentHistoryError } from '../../../src/consensus/raft/data-loss.ts';
import { Cluster } from './harness/cluster.ts';
import { bytes, entry, from, restored } from './harness/fixtures.ts';
import { LoneCore } from './harness/lone-core.ts';
import { SimulatedMember } from './harness/simulated-member.ts';

describe('a member whose data directory was replaced by an older copy', () => {
  /** a leads and has committed entries on all members. c is replaced by its state before the last of them. */
  function restoredCluster(): Cluster {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.propose('a', 'old');
    cluster.pass(5);
    const copy = cluster.member('c').disk.restored();
    cluster.propose('a', 'new');
    cluster.pass(5);
    cluster.members.set('c', new SimulatedMember('c', copy));
    return cluster;
  }

  test('stops at the first heartbeat of the leader that it acknowledged the entries to', () => {
    const cluster = restoredCluster();
    expect(() => cluster.pass(5)).toThrow(DataLossError);
    expect(cluster.status('c').votedFor).not.toBe('c');
  });

  test('stops before it votes for a candidate that knows what it had applied', () => {
    const cluster = restoredCluster();
    cluster.member('b').core.reportApplied('c', 3);
    cluster.crash('a');
    cluster.inFlight = [];
    expect(() => cluster.pass(40)).toThrow('this member told b that it stored log entry 3, and it does not have it');
    expect(cluster.leaderId).toBe(null);
  });

  test.each([
    ['a vote request', from.voteRequest({ term: 9, acknowledgedTerm: 8 })],
    ['a pre-vote request', from.preVoteRequest({ term: 9, acknowledgedTerm: 8 })],
    ['a rejected pre-vote', from.preVoteResponse({ term: 9, granted: false, acknowledgedTerm: 8 })],
    ['a heartbeat', from.heartbeat({ term: 9, acknowledgedTerm: 8 })],
  ])('stops when %s shows that it was in a later term', (_, message) => {
    const core = new LoneCore(restored({ term: 7 }));
    expect(() => core.step(message)).toThrow('this member told b that it was in term 8, and its data ends in term 7');
    expect(core.status).toMatchObject({ term: 7, votedFor: null });
  });

  test('stops when the leader committed another entry than the copy holds', () => {
    const core = new LoneCore(restored({ terms: [1, 2, 2], term: 3 }));
    expect(() => core.step(from.heartbeat({ term: 3, commitIndex: 2, commitTerm: 3 }))).toThrow(DataLossError);
    expect(core.applied).toEqual([]);
  });
});

describe('a member that leads alone, with a copy from before others joined, stops when it receives', () => {
  test.each([
    ['a heartbeat with a later entry', from.heartbeat({ term: 2, acknowledgedIndex: 8 })],
    ['a pre-vote request with a later term', from.preVoteRequest({ term: 9, acknowledgedTerm: 8 })],
    ['a heartbeat of another leader of its term', from.heartbeat({ term: 1 })],
  ])('%s', (_, message) => {
    const core = new LoneCore(restored({ voters: ['a'] }), { isAlone: true });
    core.tick();
    expect(core.status).toMatchObject({ role: 'leader', term: 1, termOpened: true });
    expect(() => core.step(message)).toThrow(DataLossError);
  });
});

describe('a member stops without marking its data when its leader has committed other entries, shown by', () => {
  const committed = restored({ terms: [1, 2, 2], commitIndex: 3, term: 3 });
  const compacted = restored({ snapshot: { index: 3, term: 2 }, term: 3 });
  test.each([
    ['the entry before an append', committed, from.append({ term: 3, prevLogIndex: 3, prevLogTerm: 3 })],
    [
      'an entry in an append',
      committed,
      from.append({ term: 3, prevLogIndex: 1, prevLogTerm: 1, entries: [entry(2, 3)] }),
    ],
    ['a heartbeat', compacted, from.heartbeat({ term: 3, commitIndex: 3, commitTerm: 3 })],
  ])('%s', (_, initial, message) => {
    const core = new LoneCore(initial);
    expect(() => core.step(message)).toThrow(DifferentHistoryError);
    expect(core.take()).toEqual([]);
  });
});

describe('a running member that has caught up cannot have lost data, so it ignores and reports', () => {
  const follower = (core: LoneCore) =>
    core.step(
      from.append({ term: 3, commitIndex: 1, entries: [{ index: 1, term: 3, kind: 'command', data: bytes('x') }] }),
    );
  const leader = (core: LoneCore) => core.leadOpened();

  test.each([
    ['a vote request with a later term', follower, from.voteRequest({ from: 'c', term: 9, acknowledgedTerm: 8 })],
    ['a vote request with a later entry', leader, from.voteRequest({ from: 'c', term: 9, acknowledgedIndex: 8 })],
    ['a heartbeat with a later entry', follower, from.heartbeat({ term: 3, acknowledgedIndex: 8 })],
    ['a heartbeat that commits a later entry', follower, from.heartbeat({ term: 3, commitIndex: 8, commitTerm: 3 })],
  ])('%s', (_, catchUp, message) => {
    const dropped: string[] = [];
    const core = new LoneCore(restored(), { dropped: (sender, reason) => dropped.push(`${sender}: ${reason}`) });
    catchUp(core);
    const before = core.status;
    core.step(message);
    expect(core.status).toEqual(before);
    expect(dropped).toEqual([expect.stringMatching(`${message.from}: it claims a loss of data that is impossible`)]);
  });
});

test('a peer is reminded of what it acknowledged, in heartbeats and votes', () => {
  const core = new LoneCore();
  core.leadOpened();
  core.core.reportApplied('b', 1);
  core.core.reportApplied('b', 0);
  core.tick(2);
  const reminders = core.take('heartbeat-request').map(({ to, commitIndex, commitTerm, ...rest }) => {
    return [to, commitIndex, commitTerm, rest.acknowledgedTerm, rest.acknowledgedIndex];
  });
  expect(reminders).toEqual([
    ['b', 1, 1, 1, 1],
    ['c', 1, 1, 1, 0],
  ]);
  core.step(from.voteRequest({ from: 'c', term: 2, transfer: true }));
  expect(core.only('vote-response')).toMatchObject({ to: 'c', acknowledgedTerm: 2, acknowledgedIndex: 0 });
});

test('a peer that refuses everything is sent one append for each heartbeat that it answers', () => {
  const core = new LoneCore();
  core.leadOpened();
  core.propose('x');
  core.core.reportUnreachable('b');
  core.member.pump();
  let appends = 0;
  const refuseAll = () => {
    for (let requests = core.take('append-request'); requests.some(({ to }) => to === 'b');) {
      if (++appends > 100) throw new Error('the leader sends without end');
      core.step(from.refused(requests.find(({ to }) => to === 'b')?.prevLogIndex ?? 0, 0, 0));
      requests = core.take('append-request');
    }
  };
  refuseAll();
  expect(appends).toBeLessThanOrEqual(2);
  appends = 0;
  core.step(from.heartbeatAnswer());
  refuseAll();
  expect(appends).toBe(1);
});
