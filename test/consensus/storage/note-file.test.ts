import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';
import { NoteFile } from '../../../src/consensus/storage/note-file.ts';
import { patienceMs } from '../../harness/wait-for.ts';

let files: DiskFiles;
let nowMs = 0;

const textOf = (path: string): string => readFileSync(join(files.place, path), 'utf8');

async function expectWritten(text: string, notes: DiskFiles | NoteFile = files): Promise<void> {
  notes.note('log/note', Buffer.from(text));
  await vi.waitFor(() => expect(textOf('log/note')).toBe(text), { timeout: patienceMs, interval: 10 });
}

beforeEach(async () => {
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  files = new DiskFiles(mkdtempSync(join(tmpdir(), 'manifest-note-')));
  await files.lock(['log']);
  await expectWritten('1');
});

afterEach(async () => {
  await files.unlock();
  rmSync(files.place, { recursive: true });
  vi.mocked(performance.now).mockRestore();
});

test('the notes of one second open their file once', async () => {
  const open = vi.fn(async (path: string) => openSync(join(files.place, path), 'w'));
  const notes = new NoteFile(open);
  for (const text of ['2', '3']) await expectWritten(text, notes);
  await notes.close();
  expect(open).toHaveBeenCalledTimes(1);
});

test('a note does not follow its file when a damaged log is set aside', async () => {
  await files.rename('log/note', 'damaged/log/note');
  await expectWritten('2');
  expect(textOf('damaged/log/note')).toBe('1');
});

test('the next note creates a file that the member has removed', async () => {
  await files.remove('log/note');
  await expectWritten('2');
});

test('a file that somebody else has deleted returns after a second', async () => {
  rmSync(join(files.place, 'log/note'));
  nowMs += 1_000;
  await expectWritten('2');
});
