import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { DirectoryError, makeDirectory } from '../../../src/consensus/storage/make-directory.ts';

let base = '';
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'manifest-directory-'));
});
afterEach(() => rmSync(base, { recursive: true, force: true }));

test('a directory is made with those above it, and stays where it is there already', async () => {
  const path = join(base, 'a', 'b', 'c');
  await makeDirectory(path);
  writeFileSync(join(path, 'kept'), '');
  await makeDirectory(path);
  expect(statSync(join(path, 'kept')).isFile()).toBe(true);
});

test('an obstacle in the path is reported with the requested directory', async () => {
  writeFileSync(join(base, 'file'), '');
  for (const path of [join(base, 'file'), join(base, 'file', 'below')]) {
    await expect(makeDirectory(path)).rejects.toThrow(DirectoryError);
    await expect(makeDirectory(path)).rejects.toThrow(`the directory ${path} cannot be made: E`);
  }
});

test('a folder above the directory that this user may not access is named, because the directory may have data', async () => {
  const path = join(base, 'a', 'data');
  await makeDirectory(path);
  chmodSync(base, 0);
  const isRoot = process.geteuid?.() === 0;
  try {
    if (isRoot) process.seteuid?.(65_534);
    await expect(makeDirectory(path)).rejects.toThrow(
      expect.objectContaining({
        message: `the directory ${path} cannot be opened: no permission to access ${base}`,
        closedFolder: base,
      }),
    );
  } finally {
    if (isRoot) process.seteuid?.(0);
    chmodSync(base, 0o700);
  }
});
