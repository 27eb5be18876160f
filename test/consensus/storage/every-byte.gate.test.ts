import { beforeAll, describe, expect, test } from 'vitest';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { MemoryContent, MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { StorageDamagedError } from '../../../src/consensus/storage/storage.ts';
import { append, entries, founders, hardState, identity, membership, readAll, snapshotAt, staged } from './samples.ts';

type Contents = ReadonlyMap<string, MemoryContent>;

/** Every byte is another run, so files are as small as these writes allow. */
const segmentBytes = 2048;

let contents: Contents;
let sound: string;

/** Replaced entries, a vote in the last frame, a prepared file of zeros, and a snapshot without which the log is useless. */
async function written(): Promise<Contents> {
  const files = new MemoryFiles();
  const storage = new DurableStorage(files, segmentBytes);
  await storage.open();
  await storage.initialise(identity, membership);
  await storage.found(founders);
  await storage.write(append(hardState(1, 'a'), ...entries(1, 15)));
  await storage.write(append(hardState(1, 'a', 10), ...entries(16, 45)));
  await storage.write(append(hardState(2, 'b', 15), ...entries(30, 40, 2)));
  await storage.write(append(hardState(2, 'b', 35), ...entries(41, 95, 2)));
  await storage.write(append(hardState(2, 'b', 90), ...entries(96, 125, 2)));
  await storage.commitSnapshot(await staged(storage, snapshotAt(85, 2), 'at 85', 2), 75);
  await storage.write(append(hardState(3, 'c', 90)));
  await storage.close();
  return files.contents;
}

/** Everything that a member gets, or null if it does not start. */
async function opened(files: MemoryFiles): Promise<string | null> {
  const storage = new DurableStorage(files, segmentBytes);
  try {
    const found = await storage.open();
    const texts = found?.restored.entries.map(({ term, data }) => `${term} ${Buffer.from(data)}`);
    return JSON.stringify({
      ...found,
      restored: { ...found?.restored, entries: texts },
      state: await readAll(storage),
    });
  } catch (error) {
    if (error instanceof StorageDamagedError) return null;
    throw error;
  } finally {
    await storage.close();
  }
}

/** @returns how many of the changes were found; all others must change nothing */
async function found(changes: Iterable<(files: MemoryFiles) => string>): Promise<number> {
  let count = 0;
  for (const change of changes) {
    const files = new MemoryFiles(contents);
    const what = change(files);
    const outcome = await opened(files);
    if (outcome === null) count++;
    else if (outcome !== sound) expect.fail(`${what} was not noticed`);
  }
  return count;
}

beforeAll(async () => {
  contents = await written();
  sound = (await opened(new MemoryFiles(contents))) ?? '';
});

describe('disk faults: damage anywhere in a data directory is found, or it changes nothing', () => {
  test('the directory has all kinds of files', () => {
    expect([...contents.keys()].sort()).toStrictEqual([
      'log/00000003.log',
      'log/00000004.log',
      'log/00000005.log',
      'log/acknowledged',
      'member.json',
      'snapshots/85-2.snapshot',
    ]);
    expect(JSON.parse(sound).restored.entries).toHaveLength(50);
  });

  function* flips(hasNote: boolean) {
    for (const [path, { bytes }] of contents) {
      for (let at = 0; at < bytes.length; at++) {
        yield (files: MemoryFiles) => {
          files.contents.get(path)?.write(Uint8Array.of((bytes[at] ?? 0) ^ (1 << (at % 8))), at);
          if (!hasNote) files.contents.delete('log/acknowledged');
          return `a flipped bit at ${at} of ${path}`;
        };
      }
    }
  }

  test('a flipped bit in any byte', async () => {
    expect(await found(flips(true))).toBeGreaterThan(2_500);
  });

  test('vote persistence: a flipped bit in any byte just after a vote, before its number was noted', async () => {
    expect(await found(flips(false))).toBeGreaterThan(2_500);
  });

  test('a file cut short at any byte, or missing', async () => {
    function* cuts() {
      for (const [path, { bytes }] of contents) {
        for (let size = 0; size < bytes.length; size++) {
          yield (files: MemoryFiles) => {
            files.contents.set(path, new MemoryContent(Buffer.from(bytes.subarray(0, size))));
            return `${path} cut after ${size} bytes`;
          };
        }
        yield (files: MemoryFiles) => {
          files.contents.delete(path);
          return `a missing ${path}`;
        };
      }
    }
    expect(await found(cuts())).toBeGreaterThan(6_000);
  });
});
