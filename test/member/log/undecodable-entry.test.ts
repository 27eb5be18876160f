import { afterEach, expect, test } from 'vitest';
import { memoryStorage } from '../../../src/consensus/storage/memory-files.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

let cluster: MemoryCluster;

afterEach(() => cluster.stop());

const record = { name: 'billing', id: 'one', version: '1.0.0', interfaces: { CLI: 'billing' } };

/** Gives all members the same log, which ends with an entry that no release can read. @returns the index of that entry */
async function spoilLogs(): Promise<number> {
  const opened = await Promise.all(
    ids.map(async (id) => {
      const storage = memoryStorage(cluster.disks.get(id));
      const found = await storage.open();
      if (!found) throw new Error(`The disk of ${id} is empty.`);
      return { storage, ...found.restored };
    }),
  );
  const term = Math.max(...opened.map(({ hardState }) => hardState.term));
  const commitIndex = Math.max(...opened.map(({ hardState }) => hardState.commitIndex));
  const log = opened.map(({ entries }) => entries).reduce((a, b) => (a.length >= b.length ? a : b));
  const index = log.length + 1;
  const unreadable = { index, term, kind: 'command', data: Uint8Array.of(1, 2, 3) } as const;
  for (const { storage, hardState } of opened) {
    await storage.write({
      hardState: { term: term + 1, votedFor: null, commitIndex },
      entries: [...log.slice(hardState.commitIndex), unreadable],
      snapshot: null,
    });
    await storage.close();
  }
  return index;
}

test('members stop at an entry that they cannot apply, and the recovery that they name works', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  await cluster.member('a').registry.register(record);
  await cluster.stop();
  const index = await spoilLogs();

  await cluster.start();
  const failure = await Promise.race(ids.map((id) => cluster.member(id).failed));
  expect(failure.message).toContain(`cannot apply entry ${index} of the log`);
  expect(failure.message).toContain('stop all members, empty all their data directories, and start all members');
  // A member that joined with an invitation cannot start without them.
  expect(failure.message).toContain('Keep the files cluster-secret, auth-token, options.json and invitation.sha256');
  for (const id of ids) expect(cluster.member(id).status().appliedIndex).toBeLessThan(index);

  await cluster.stop();
  for (const disk of cluster.disks.values()) disk.empty();
  await cluster.start();
  expect(await cluster.member('b').registry.register(record)).toMatchObject({ created: true });
});
