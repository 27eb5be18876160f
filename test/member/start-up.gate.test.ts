import { pino } from 'pino';
import { beforeEach, expect, test } from 'vitest';
import { initialMembership } from '../../src/consensus/raft/membership.ts';
import { MemoryFiles, memoryStorage } from '../../src/consensus/storage/memory-files.ts';
import { StagedSnapshot } from '../../src/consensus/storage/snapshot-file.ts';
import { MemoryNetwork } from '../../src/consensus/transport/memory-transport.ts';
import type { MemberSettings } from '../../src/member/context/settings.ts';
import { openOrInitialise } from '../../src/member/start-up.ts';
import { systemRandom } from '../../src/shared/base/runtime/system-facilities.ts';
import { defaultTtlPolicy } from '../../src/shared/model/lease-times.ts';
import { silentMetrics } from '../harness/silent-metrics.ts';
import { HandClock } from './hand-clock.ts';

const settings: MemberSettings = {
  nodeId: 'a',
  clusterId: 'test',
  initialVoters: ['a', 'b', 'c'],
  joins: false,
  peerAddress: '',
  tickMs: 10,
  electionTimeoutMs: 100,
  raftHeartbeatMs: 20,
  snapshotEveryEntries: 100,
  snapshotEveryBytes: 1e6,
  keepEntries: 10,
  ttlPolicy: defaultTtlPolicy,
  validateDependencies: false,
  requestTimeoutMs: 1_000,
  leaderWaitMs: 500,
  maxPendingWrites: 100,
  heapLimitBytes: 2 ** 32,
  maxInstances: 1_000_000,
  maxStateBytes: null,
  version: '0.0.0',
  restAddress: '',
  grpcAddress: '',
};

let disk: MemoryFiles;

beforeEach(() => {
  disk = new MemoryFiles();
});

/** Opens the disk as a member with these settings would. */
async function open(change: Partial<MemberSettings> = {}) {
  const storage = memoryStorage(disk);
  const opened = await openOrInitialise(
    { ...settings, ...change },
    {
      clock: new HandClock(),
      random: systemRandom,
      storage,
      transport: new MemoryNetwork(() => {}).transport('a'),
      logger: pino({ level: 'silent' }),
      metrics: silentMetrics,
    },
  );
  return { storage, opened };
}

test('node id reuse: an empty disk begins a new life with a name that no other life has', async () => {
  const first = await open();
  expect(first.opened.identity).toMatchObject({ clusterId: 'test', nodeId: 'a' });
  expect(first.opened.identity.incarnation).toMatch(/^[0-9a-f]{32}$/);
  await first.storage.close();
  const again = await open();
  expect(again.opened.identity).toEqual(first.opened.identity);
  await again.storage.close();
  disk = new MemoryFiles();
  const second = await open();
  expect(second.opened.identity.incarnation).not.toBe(first.opened.identity.incarnation);
});

test.each([
  ['member', { nodeId: 'b' }, /belongs to a, and this member is b\. Keep the directory: a needs it/],
  ['cluster', { clusterId: 'other' }, /belongs to the cluster "test".*Start it with --cluster-id test/],
])("another %s's data is refused by name, and left closed for its owner", async (_, change, message) => {
  const { storage, opened } = await open();
  await storage.found([{ id: 'a', incarnation: opened.identity.incarnation }]);
  await storage.close();
  await expect(open(change)).rejects.toThrow(message);
  const own = await open();
  expect(own.opened.identity.nodeId).toBe('a');
});

test('a directory that has no data yet can be emptied for another member', async () => {
  const { storage } = await open();
  await storage.close();
  await expect(open({ nodeId: 'b' })).rejects.toThrow('To start b of "test" with it, empty it first.');
});

test('membership persistence: members come from the configuration until the cluster is founded, and from the disk afterwards', async () => {
  const { storage } = await open();
  await storage.close();
  const { opened, storage: again } = await open({ initialVoters: ['a', 'x'] });
  expect(opened.restored.snapshot.membership.voters).toEqual(['a', 'x']);
  await again.found([
    { id: 'a', incarnation: opened.identity.incarnation },
    { id: 'x', incarnation: 'of x' },
  ]);
  await again.close();
  const founded = await open();
  expect(founded.opened.restored.snapshot.membership.voters).toEqual(['a', 'x']);
});

test('a backup begins a new cluster, and is never taken to a running one', async () => {
  const backup = { index: 9, term: 0, membership: initialMembership(['a']) };
  const restored = await StagedSnapshot.create(disk, (work) => work(), backup, 1);
  await restored.append(Buffer.from('state'));
  (await restored.finish(9)).release();
  // This holds even when it is tried again.
  for (let i = 0; i < 2; i++)
    await expect(open({ joins: true })).rejects.toThrow('start this member with an empty --data-dir');
  const { opened } = await open();
  expect(opened.snapshot?.meta.index).toBe(9);
});

test('a data directory that took part in elections without founders is damaged', async () => {
  const { storage } = await open();
  await storage.write({ hardState: { term: 1, votedFor: 'a', commitIndex: 0 }, entries: [], snapshot: null });
  await storage.close();
  await expect(open()).rejects.toThrow('the list of founders is missing');
});
