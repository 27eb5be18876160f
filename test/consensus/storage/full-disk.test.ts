import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';
import { StorageFailedError } from '../../../src/consensus/storage/storage.ts';
import { append, entry, hardState, identity, membership, snapshotAt } from './samples.ts';
import { smallDisk } from './small-disk.ts';

/** Writes until a write fails. @returns the index of the last entry that was acknowledged, and the failure */
async function fill(storage: DurableStorage, from: number, payloadBytes: number): Promise<[number, unknown]> {
  for (let index = from; ; index++) {
    try {
      const text = `${index}:`.padEnd(payloadBytes, String(index));
      await storage.write(append(hardState(index, `vote-${index}`, index - 1), entry(index, index, text)));
    } catch (error) {
      return [index - 1, error];
    }
  }
}

test.for([500_000, 40_000, 8_000])(
  'a disk that fills up with entries of %d bytes fails a write, and opens with all that was acknowledged once there is space',
  async (payloadBytes, context) => {
    const place = smallDisk(context);
    const directory = join(place, 'data');
    const storage = new DurableStorage(new DiskFiles(directory));
    await storage.open();
    await storage.initialise(identity, membership);
    const [acknowledged, failure] = await fill(storage, 1, payloadBytes);
    expect(failure).toBeInstanceOf(StorageFailedError);
    expect((failure as Error).message).toContain('is full. Free some space and start this member again');
    await storage.close();

    execFileSync('mount', ['-o', 'remount,size=128m', place]);
    const again = new DurableStorage(new DiskFiles(directory));
    const opened = await again.open();
    const { hardState: hard, entries } = opened?.restored ?? { hardState: hardState(0), entries: [] };
    // The write that failed may be there as well: it was never said that it is not.
    expect([acknowledged, acknowledged + 1]).toContain(entries.length);
    expect(hard).toStrictEqual(hardState(entries.length, `vote-${entries.length}`, entries.length - 1));
    await again.write(append(null, entry(entries.length + 1, entries.length)));
    await again.close();
  },
);

test('a snapshot that fills the disk is deleted, so that the member can start again', async (context) => {
  const place = smallDisk(context);
  const storage = new DurableStorage(new DiskFiles(place));
  await storage.open();
  await storage.initialise(identity, membership);
  await storage.write(append(hardState(1, 'a', 1), entry(1)));
  const writer = await storage.stageSnapshot(snapshotAt(1));
  const filling = (async () => {
    for (;;) await writer.append(new Uint8Array(100_000));
  })();
  await expect(filling).rejects.toThrow('is full');
  await storage.close();

  const again = new DurableStorage(new DiskFiles(place));
  expect((await again.open())?.restored.entries).toHaveLength(1);
  await again.write(append(null, entry(2)));
  await again.close();
});

test('a member starts on a disk that its history has filled', async (context) => {
  const place = smallDisk(context);
  const files = new DiskFiles(place);
  const storage = new DurableStorage(files);
  await storage.open();
  await storage.initialise(identity, membership);
  await storage.write(append(hardState(1, 'a', 1), entry(1)));
  const filling = (async () => {
    for (let key = 0; ; key++) await files.database.put(String(key), randomBytes(100_000));
  })();
  await expect(filling).rejects.toThrow();
  await storage.close();

  const again = new DurableStorage(new DiskFiles(place));
  expect((await again.open())?.restored.entries).toHaveLength(1);
  await again.write(append(null, entry(2)));
  await again.close();
});
