import { mkdtempSync, readdirSync, readlinkSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';
import { snapshotPath } from '../../../src/consensus/storage/snapshot-file.ts';
import { FaultyFiles } from './faulty-files.ts';
import { append, entry, hardState, identity, membership, snapshotAt } from './samples.ts';
import { smallDisk } from './small-disk.ts';

const segmentBytes = 64 * 1024;

/** Asks the kernel which files below `directory` this process has open. */
function openFilesIn(directory: string): string[] {
  const paths = readdirSync('/proc/self/fd').flatMap((descriptor) => {
    try {
      return [readlinkSync(`/proc/self/fd/${descriptor}`)];
    } catch {
      // The list includes the descriptor with which it was read.
      return [];
    }
  });
  return paths.filter((path) => path.startsWith(directory));
}

async function withStagedSnapshot() {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-open-files-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = new FaultyFiles(new DiskFiles(directory));
  const storage = new DurableStorage(files, segmentBytes);
  await storage.open();
  await storage.initialise(identity, membership);
  await storage.write(append(hardState(1, 'a', 1), entry(1)));
  const writer = await storage.stageSnapshot(snapshotAt(1));
  expect(openFilesIn(directory)).not.toEqual([]);
  return { directory, files, storage, commit: () => storage.commitSnapshot(writer, 1) };
}

describe.runIf(process.platform === 'linux')('a closed storage has no open file', () => {
  test('after a note did not fit on the disk', async (context) => {
    const directory = smallDisk(context);
    const files = new DiskFiles(directory);
    await files.lock([]);
    expect(() => writeFileSync(join(directory, 'filler'), Buffer.alloc(25 * 2 ** 20))).toThrow('ENOSPC');
    files.note('note', Buffer.from('text'));
    await files.unlock();
    expect(openFilesIn(directory)).toEqual([]);
  });

  test('after the last write of a snapshot has failed', async () => {
    const { directory, files, storage, commit } = await withStagedSnapshot();
    files.failNextWrite(new Error('The disk is broken.'));
    await expect(commit()).rejects.toThrow('The disk is broken');
    await storage.close();
    expect(openFilesIn(directory)).toEqual([]);
  });

  test('after it has refused a damaged snapshot', async () => {
    const { directory, storage, commit } = await withStagedSnapshot();
    await commit();
    await storage.close();
    truncateSync(join(directory, snapshotPath(snapshotAt(1))), 20);
    await expect(new DurableStorage(new DiskFiles(directory), segmentBytes).open()).rejects.toThrow(
      '.snapshot is damaged',
    );
    expect(openFilesIn(directory)).toEqual([]);
  });

  test('although a snapshot still has a reader', async () => {
    const { directory, storage, commit } = await withStagedSnapshot();
    await commit();
    const reader = storage.openSnapshot();
    await storage.close();
    expect(openFilesIn(directory)).toEqual([]);
    reader?.close();
  });
});
