import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { BackgroundValue } from '../../../src/consensus/storage/background-value.ts';
import { freeBytesIn, usableBytes } from '../../../src/consensus/storage/free-space.ts';

test('the free space is unknown until a look at the disk is complete, and when the folder does not exist', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'free-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const space = new BackgroundValue(() => freeBytesIn(folder));
  expect(space.value).toBeNull();
  await expect.poll(() => space.value).toBeGreaterThan(0);
  await rm(folder, { recursive: true });
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 5_000);
  onTestFinished(() => void vi.restoreAllMocks());
  await expect.poll(() => space.value).toBeNull();
});

test.each([
  [1_000_000, 5_000, 40_960],
  [1_000_000, 3, 0],
  [0, 0, 40_960],
])('a disk with %i inodes, %i of them free, has %i usable bytes', (files, ffree, bytes) => {
  expect(usableBytes({ bavail: 10, frsize: 4_096, files, ffree })).toBe(bytes);
});

test('counts free blocks in fragments, which are smaller than the preferred block of virtiofs', () => {
  const virtiofs = { bavail: 10, bsize: 1_048_576, frsize: 4_096, files: 0, ffree: 0 };
  expect(usableBytes(virtiofs)).toBe(40_960);
});
