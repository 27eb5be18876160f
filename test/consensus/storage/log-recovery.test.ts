import { expect, test } from 'vitest';
import type { Entry, HardState } from '../../../src/consensus/raft/types.ts';
import { encodeFrame } from '../../../src/consensus/storage/frame.ts';
import { recoverLog, segmentPath } from '../../../src/consensus/storage/log-recovery.ts';
import { MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { StorageDamagedError } from '../../../src/consensus/storage/storage.ts';
import { entries, hardState } from './samples.ts';

const segmentBytes = 4096;
const seed = 7;

/** A log of one frame, which no member would write. */
async function recovered(hard: HardState, added: readonly Entry[]) {
  const files = new MemoryFiles();
  const file = await files.create(segmentPath(1), segmentBytes);
  const before = { index: 0, term: 0 };
  await file.write(encodeFrame(seed, 1, 0, { hardState: hard, before, entries: added }), 0);
  return recoverLog(files, seed, segmentBytes);
}

test('disk faults: a log that contradicts itself is refused although every checksum is right', async () => {
  expect((await recovered(hardState(2, 'a', 3), entries(1, 3, 2))).entries).toHaveLength(3);
  const pastItsEnd = recovered(hardState(2, 'a', 4), entries(1, 3, 2));
  await expect(pastItsEnd).rejects.toThrow(
    new StorageDamagedError('the log ends at entry 3, but entries up to 4 are committed'),
  );
  const ofAnOldTerm = recovered(hardState(1, 'a', 3), entries(1, 3, 2));
  await expect(ofAnOldTerm).rejects.toThrow('the log has entries of term 2, but the stored term is 1');
});

test('frames with compacted entries are verified, but not decoded', async () => {
  const files = new MemoryFiles();
  const file = await files.create(segmentPath(1), segmentBytes);
  for (let at = 0, previous = 0; at < 4; at++) {
    const content = { hardState: hardState(1, 'a', 0), before: { index: 2 * at, term: Math.min(at, 1) } };
    const frame = encodeFrame(seed, at + 1, previous, { ...content, entries: entries(2 * at + 1, 2 * at + 2, 1) });
    await file.write(frame, 512 * at);
    previous = frame.readUInt32LE();
  }
  const recover = () => recoverLog(files, seed, segmentBytes, undefined, 5);
  expect((await recover()).entries.map(({ index }) => index)).toEqual([5, 6, 7, 8]);
  await file.write(Buffer.from('damage'), 60);
  await expect(recover()).rejects.toThrow('is damaged at byte 0');
});
