import { expect, test } from 'vitest';
import { silentMetrics } from '../../src/node/member-metrics.ts';
import { RaftDriver } from '../../src/node/raft-driver.ts';
import { initialMembership } from '../../src/raft/membership.ts';
import { Raft } from '../../src/raft/raft.ts';
import type { HeartbeatRequest, RaftMessage } from '../../src/raft/types.ts';
import { memoryStorage } from '../../src/storage/memory-files.ts';
import { entriesOf, testConfig } from '../raft/harness/fixtures.ts';

/** A member that starts with 100 committed entries. Each is applied in three slices of 1 ms. */
function memberBehind() {
  const world = { nowMs: 0, awake: false, mayApply: true, sent: [] as RaftMessage[] };
  const raft = new Raft(
    { ...testConfig, id: 'a' },
    {
      hardState: { term: 1, votedFor: null, commitIndex: 100 },
      snapshot: { index: 0, term: 0, membership: initialMembership(['a', 'b', 'c']) },
      logStart: { index: 0, term: 0 },
      entries: entriesOf(Array.from({ length: 100 }, () => 1)),
    },
  );
  const driver = new RaftDriver(
    raft,
    memoryStorage(),
    {
      nowMs: () => world.nowMs,
      wake: () => {
        world.awake = true;
      },
      send: (message) => world.sent.push(message),
      mayApply: () => world.mayApply,
      *applying() {
        for (let slice = 0; slice < 3; slice++) {
          world.nowMs++;
          if (slice < 2) yield;
        }
      },
      restore: async () => {},
      readsAnswered: () => {},
      snapshotsWanted: () => {},
      failed: (error) => {
        throw error;
      },
    },
    silentMetrics,
  );
  return { world, raft, driver };
}

test('applies a long backlog for a few milliseconds a turn, within entries too', () => {
  const { world, raft, driver } = memberBehind();
  let turns = 0;
  do {
    const sinceMs = world.nowMs;
    world.awake = false;
    driver.pump();
    turns++;
    expect(world.nowMs - sinceMs).toBeLessThanOrEqual(5);
  } while (world.awake);
  expect(raft.status().appliedIndex).toBe(100);
  expect(turns).toBeGreaterThanOrEqual(60);
});

test('answers its leader while it applies a long backlog', () => {
  const { world, raft, driver } = memberBehind();
  driver.pump();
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
  driver.pump();
  expect(world.sent).toMatchObject([{ type: 'heartbeat-response', to: 'b', readRound: 7 }]);
  expect(raft.status().appliedIndex).toBeLessThan(10);
});

test('applies nothing and plans no turn while the history is full', () => {
  const { world, raft, driver } = memberBehind();
  world.mayApply = false;
  driver.pump();
  expect([raft.status().appliedIndex, world.awake]).toEqual([0, false]);
  world.mayApply = true;
  driver.pump();
  expect(raft.status().appliedIndex).toBeGreaterThan(0);
});
