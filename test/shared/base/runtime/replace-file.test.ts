import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { replaceFile } from '../../../../src/shared/base/runtime/replace-file.ts';

function createOldFile(): { readonly directory: string; readonly file: string } {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-replace-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'state');
  writeFileSync(file, 'old', { mode: 0o644 });
  return { directory, file };
}

test('replaces a file with one that only its owner can read, and follows no leftover link', async () => {
  const { directory, file } = createOldFile();
  symlinkSync('elsewhere', `${file}.new`);
  await replaceFile(file, [Buffer.from('ne'), Buffer.from('w')]);
  expect(readFileSync(file, 'utf8')).toBe('new');
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(readdirSync(directory)).toEqual(['state']);
});

test('keeps the old content if the write fails halfway', async () => {
  const { file } = createOldFile();
  function* failing(): Iterable<Buffer> {
    yield Buffer.from('ne');
    throw new Error('the disk is full');
  }
  await expect(replaceFile(file, failing())).rejects.toThrow('the disk is full');
  expect(readFileSync(file, 'utf8')).toBe('old');
});
