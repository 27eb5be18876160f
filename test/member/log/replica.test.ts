import { expect, test } from 'vitest';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import { Raft } from '../../../src/consensus/raft/raft.ts';
import type { HeartbeatRequest } from '../../../src/consensus/raft/types.ts';
import type { PeerMessage } from '../../../src/consensus/transport/transport.ts';
import { Replica } from '../../../src/member/log/replica.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { entriesOf, testConfig } from '../../consensus/raft/harness/fixtures.ts';
import { testContext } from '../test-context.ts';

/** A member that starts with 100 committed entries. Each is applied in three slices of 1 ms. */
function memberBehind() {
  const world = { nowMs: 0, planned: null as (() => void) | null, mayApply: true, sent: [] as PeerMessage[] };
  const raft = new Raft(
    { ...testConfig, id: 'a' },
    {
      hardState: { term: 1, votedFor: null, commitIndex: 100 },
      snapshot: { index: 0, term: 0, membership: initialMembership(['a', 'b', 'c']) },
      logStart: { index: 0, term: 0 },
      entries: entriesOf(Array.from({ length: 100 }, () => 1)),
    },
  );
  const after = (_delayMs: number, turn: () => void) => {
    world.planned = turn;
    return () => {};
  };
  const clock = { ...systemClock, monotonicMs: () => world.nowMs, after };
  const context = testContext({ facilities: { clock }, raft, send: (_to, message) => world.sent.push(message) });
  const replica = new Replica(context, {
    machine: {
      get appliedIndex() {
        return raft.status().appliedIndex;
      },
      get mayApply() {
        return world.mayApply;
      },
      settle() {},
      *applying() {
        for (let slice = 0; slice < 3; slice++) {
          world.nowMs++;
          if (slice < 2) yield;
        }
        return null;
      },
      restore: async () => {},
    },
    proposals: { receive: () => {}, flush: () => false },
    snapshots: { outgoing: { wanted: () => {} }, takeIfDue: () => {} },
    load: { synced: () => {}, written: () => {} },
    founding: { isFounded: true, isServing: true, findings: [], hasLeft: () => false },
  });
  return { world, raft, replica };
}

test('applies a long backlog for a few milliseconds a turn, within entries too', () => {
  const { world, raft, replica } = memberBehind();
  let turns = 0;
  replica.wake();
  for (let turn = world.planned; turn; turn = world.planned) {
    const sinceMs = world.nowMs;
    world.planned = null;
    turn();
    turns++;
    expect(world.nowMs - sinceMs).toBeLessThanOrEqual(5);
  }
  expect(raft.status().appliedIndex).toBe(100);
  expect(turns).toBeGreaterThanOrEqual(60);
});

test('answers its leader while it applies a long backlog', () => {
  const { world, raft, replica } = memberBehind();
  replica.iterate();
  const heartbeat: HeartbeatRequest = {
    type: 'heartbeat-request',
    from: 'b',
    to: 'a',
    term: 1,
    commitIndex: 100,
    commitTerm: 1,
    acknowledgedTerm: 1,
    acknowledgedIndex: 100,
    readRound: 7,
  };
  raft.step(heartbeat);
  replica.iterate();
  expect(world.sent).toMatchObject([{ type: 'heartbeat-response', to: 'b', readRound: 7 }]);
  expect(raft.status().appliedIndex).toBeLessThan(10);
});

test('applies nothing and plans no turn while the history is full', () => {
  const { world, raft, replica } = memberBehind();
  world.mayApply = false;
  replica.iterate();
  expect([raft.status().appliedIndex, world.planned]).toEqual([0, null]);
  world.mayApply = true;
  replica.iterate();
  expect(raft.status().appliedIndex).toBeGreaterThan(0);
});
