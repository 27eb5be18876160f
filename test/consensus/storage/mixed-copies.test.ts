import { expect, test } from 'vitest';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { type MemoryContent, MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { StorageDamagedError } from '../../../src/consensus/storage/storage.ts';
import { seededRandom } from '../raft/harness/random.ts';
import { segmentBytes } from './lives.ts';
import { append, entries, founders, hardState, identity, membership, snapshotAt, staged } from './samples.ts';

type Contents = ReadonlyMap<string, MemoryContent>;

const steps: readonly ((storage: DurableStorage) => Promise<unknown>)[] = [
  (s) => s.write(append(hardState(1, 'a'), ...entries(1, 30))),
  (s) => s.write(append(hardState(1, 'a', 20), ...entries(31, 50))),
  async (s) => s.commitSnapshot(await staged(s, snapshotAt(15), 'at 15'), 5),
  (s) => s.write(append(hardState(2, 'b', 30), ...entries(40, 90, 2))),
  (s) => s.write(append(hardState(2, 'b', 70), ...entries(91, 140, 2))),
  async (s) => s.commitSnapshot(await staged(s, snapshotAt(60, 2), 'at 60', 2), 45),
  (s) => s.write(append(hardState(3, null, 130), ...entries(141, 190, 3))),
  async (s) => {
    await staged(s, snapshotAt(300, 4), 'received', 4);
    await s.write({ hardState: hardState(4, 'c', 300), entries: [], snapshot: snapshotAt(300, 4) });
  },
  (s) => s.write(append(hardState(4, 'c', 300), ...entries(301, 350, 4))),
  async (s) => s.commitSnapshot(await staged(s, snapshotAt(340, 4), 'at 340', 2), 320),
  (s) => s.write(append(hardState(5, 'a', 350), ...entries(351, 400, 5))),
];

/** A copy of the data directory after each step. */
async function copies(): Promise<Contents[]> {
  const files = new MemoryFiles();
  const storage = new DurableStorage(files, segmentBytes);
  await storage.open();
  await storage.initialise(identity, membership);
  await storage.found(founders);
  const made: Contents[] = [];
  for (const step of steps) {
    await step(storage);
    made.push(new MemoryFiles(files.contents).contents);
  }
  await storage.close();
  return made;
}

/** Hard state and end of the log; null if the member does not start. */
async function endOf(files: MemoryFiles): Promise<string | null> {
  const storage = new DurableStorage(files, segmentBytes);
  try {
    const opened = await storage.open();
    if (!opened) return 'a new directory';
    const { hardState: hard, logStart, entries: found } = opened.restored;
    const { index, term } = found.at(-1) ?? logStart;
    return JSON.stringify([hard, index, term]);
  } catch (error) {
    if (error instanceof StorageDamagedError) return null;
    throw error;
  } finally {
    await storage.close();
  }
}

test('a directory with files from two copies loses nothing that its newest files know of, or is refused', async () => {
  const made = await copies();
  const random = seededRandom(1);
  let refused = 0;
  for (let round = 0; round < 2_000; round++) {
    const newer = made[1 + random(made.length - 1)] ?? new Map();
    const older = made[random(made.indexOf(newer))] ?? new Map();
    const files = new MemoryFiles();
    for (const path of new Set([...older.keys(), ...newer.keys()])) {
      const source = path === 'log/acknowledged' ? newer : [older, newer, newer][random(4)];
      const content = source?.get(path);
      if (content) files.contents.set(path, content.copy());
    }
    const what = [...files.contents.keys()].join(', ');
    const end = await endOf(files);
    if (end === null) refused++;
    else expect(end, `round ${round}: ${what}`).toBe(await endOf(new MemoryFiles(newer)));
  }
  expect(refused).toBeGreaterThan(500);
  expect(refused).toBeLessThan(1_900);
});
