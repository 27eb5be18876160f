import { expect, test, vi } from 'vitest';
import { checksum } from '../../../src/consensus/log-encoding/checksum.ts';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import { Raft } from '../../../src/consensus/raft/raft.ts';
import { memoryStorage } from '../../../src/consensus/storage/memory-files.ts';
import type { PeerMessage, SnapshotChunk } from '../../../src/consensus/transport/transport.ts';
import { SnapshotKeeper } from '../../../src/member/log/snapshot-keeper.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { encodeCapture } from '../../../src/state/registry/snapshot.ts';
import { from, testConfig } from '../../consensus/raft/harness/fixtures.ts';
import { captureOf, MachineDriver } from '../../harness/machine-driver.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { testContext } from '../test-context.ts';

const never = (): Promise<never> => new Promise(() => {});

const voters = initialMembership(['a', 'b', 'c']);

/** A chunk of the snapshot of an empty registry. */
function chunkOf(index: number, term: number, chunkIndex = 0, chunkCount = 1): SnapshotChunk {
  const capture = captureOf(emptyState());
  const whole = Buffer.concat([...encodeCapture({ ...capture, header: { ...capture.header, appliedIndex: index } })]);
  const chunkBytes = Math.ceil(whole.length / chunkCount);
  const data = whole.subarray(chunkIndex * chunkBytes, (chunkIndex + 1) * chunkBytes);
  const sums = { checksum: checksum(whole), chunkChecksum: checksum(data) };
  const snapshot = { index, term: 1, membership: voters };
  return { type: 'snapshot-chunk', term, snapshot, chunkCount, sizeBytes: whole.length, chunkIndex, ...sums, data };
}

/** The snapshot keeper of a member with an empty log. */
async function emptyMember(freeDiskBytes?: () => number) {
  const storage = memoryStorage();
  await storage.open();
  const identity = { clusterId: 'test', nodeId: 'a', incarnation: '1' };
  const { restored } = await storage.initialise(identity, voters);
  const raft = new Raft({ ...testConfig, id: 'a' }, restored);
  const sent: PeerMessage[] = [];
  const failures: unknown[] = [];
  const keeper = new SnapshotKeeper(
    testContext({
      settings: { tickMs: 1 },
      facilities: { storage, freeDiskBytes },
      raft,
      send: (_, message) => sent.push(message),
      fail: (error) => failures.push(error),
    }),
  );
  const acks = (index: number) =>
    sent.filter((message) => message.type === 'snapshot-ack' && message.snapshotIndex === index);
  return { keeper, raft, acks, failures };
}

test('a received snapshot that the core has no use for does not stand in the way of the next', async () => {
  const { keeper, raft, acks, failures } = await emptyMember();
  raft.step(from.heartbeat({ from: 'b', term: 4 }));
  keeper.incoming.receiveChunk('b', chunkOf(20, 4));
  // This member is in term 5 before the chunk is stored, so the snapshot is of no use.
  raft.step(from.heartbeat({ from: 'c', term: 5 }));
  await vi.waitFor(() => expect(acks(20)).toHaveLength(1), { timeout: patienceMs });
  expect(raft.status().commitIndex).toBe(0);
  keeper.incoming.receiveChunk('c', chunkOf(30, 5));
  await vi.waitFor(() => expect(acks(30)).toHaveLength(1), { timeout: patienceMs });
  await vi.waitFor(() => expect(raft.status().commitIndex).toBe(30), { timeout: patienceMs });
  expect(failures).toEqual([]);
  await keeper.close();
});

test('a late chunk from an old leader does not interrupt the transfer in progress', async () => {
  const { keeper, raft, acks, failures } = await emptyMember();
  raft.step(from.heartbeat({ from: 'c', term: 5 }));
  keeper.incoming.receiveChunk('c', chunkOf(30, 5, 0, 2));
  keeper.incoming.receiveChunk('b', chunkOf(20, 4));
  keeper.incoming.receiveChunk('c', chunkOf(30, 5, 1, 2));
  await vi.waitFor(() => expect(raft.status().commitIndex).toBe(30), { timeout: patienceMs });
  expect(acks(20)).toMatchObject([{ rejected: true }]);
  expect(acks(30)).toMatchObject([{ nextChunkIndex: 1 }, { nextChunkIndex: 2 }]);
  expect(failures).toEqual([]);
  await keeper.close();
});

test('keeps only a few chunks in memory while they wait for the disk', async () => {
  const { keeper, raft, acks } = await emptyMember();
  raft.step(from.heartbeat({ from: 'c', term: 5 }));
  for (let i = 0; i < 100; i++) keeper.incoming.receiveChunk('c', chunkOf(30, 5, 0, 2));
  await vi.waitFor(() => expect(acks(30).length).toBeGreaterThanOrEqual(16), { timeout: patienceMs });
  keeper.incoming.receiveChunk('c', chunkOf(30, 5, 1, 2));
  await vi.waitFor(() => expect(raft.status().commitIndex).toBe(30), { timeout: patienceMs });
  expect(acks(30)).toHaveLength(17);
  await keeper.close();
});

test.each([
  ['a member that does not lead', 'b', 5],
  ['an earlier term', 'c', 4],
  ['a later term', 'c', 2 ** 50],
])('a chunk of %s neither stops the member nor blocks the transfer of its leader', async (_, sender, term) => {
  const { keeper, raft, acks, failures } = await emptyMember();
  raft.step(from.heartbeat({ from: 'c', term: 5 }));
  const garbage = Buffer.from('garbage\n');
  keeper.incoming.receiveChunk(sender, { ...chunkOf(20, term, 0, 2), data: garbage, chunkChecksum: checksum(garbage) });
  keeper.incoming.receiveChunk(sender, chunkOf(21, term, 0, 2));
  keeper.incoming.receiveChunk('c', chunkOf(30, 5));
  await vi.waitFor(() => expect(acks(30)).toHaveLength(1), { timeout: patienceMs });
  expect(failures).toEqual([]);
  expect([...acks(20), ...acks(21)]).toMatchObject([{ rejected: true }, { rejected: true }]);
  expect(raft.status().commitIndex).toBe(30);
  await keeper.close();
});

test('a follower waits with a snapshot that does not fit, and takes one that fits only into the reserve', async () => {
  const { keeper, raft, acks, failures } = await emptyMember(() => 2 ** 20);
  raft.step(from.heartbeat({ from: 'c', term: 5 }));
  keeper.incoming.receiveChunk('c', { ...chunkOf(20, 5, 0, 2), sizeBytes: 2 ** 30 });
  // The larger reserve makes backups and the history give way.
  await expect.poll(() => keeper.reserveBytes).toBe(2 ** 31);
  keeper.incoming.receiveChunk('c', chunkOf(30, 5));
  await expect.poll(() => raft.status().commitIndex).toBe(30);
  expect([acks(20), failures]).toEqual([[], []]);
  await keeper.close();
});

test.each([
  ['one chunk during a wave of registrations', (keeper: SnapshotKeeper) => keeper.cost.changed('registered'), 1],
  ['several chunks otherwise', (keeper: SnapshotKeeper) => keeper.cost.renewed(100), 4],
])('in each turn of the event loop, a snapshot writes %s', async (_, addCost, expected) => {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  for (let number = 0; number < 9; number++) machine.register(`service-${number}`, 'a');
  const status = {
    lastIndex: 0,
    stableIndex: 10,
    snapshotIndex: 0,
    logStart: { index: 0 },
    appliedIndex: 10,
    progress: [],
    membership: voters,
  };
  const raft = {
    status: () => status,
    standing: () => ({}),
    termAt: () => 1,
    membershipAt: () => voters,
    startOfLast: () => 0,
  };
  const inTurns = [0];
  const writer = {
    async append() {
      if (inTurns[0] === 0) setImmediate(() => inTurns.unshift(0));
      inTurns[0] = (inTurns[0] ?? 0) + 1;
    },
    abort: async () => {},
  };
  const storage = Object.assign(memoryStorage(), { stageSnapshot: async () => writer, commitSnapshot: never });
  const keeper = new SnapshotKeeper(
    testContext({
      settings: { snapshotChunkBytes: 100, snapshotEveryEntries: 50_000 },
      facilities: { storage },
      raft: raft as unknown as Raft,
      state: machine.state,
      wholeState: async () => machine.state,
    }),
  );
  for (let count = 0; count < 10_000; count++) addCost(keeper);
  keeper.takeIfDue();
  await vi.waitFor(() => expect(inTurns.length).toBeGreaterThan(2), { timeout: patienceMs });
  expect(Math.max(...inTurns)).toBe(expected);
});
