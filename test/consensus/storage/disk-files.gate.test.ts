import type * as fs from 'node:fs';
import {
  constants,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';

/** Calls that make something durable, and renames. */
const calls = vi.hoisted((): string[] => []);

vi.mock('node:fs', async (importOriginal) => {
  const original = await importOriginal<typeof fs>();
  const { fdatasync, fsync, rename } = original;
  return {
    ...original,
    fdatasync: (...[file, done]: Parameters<typeof fdatasync>) => {
      calls.push(`fdatasync ${nameOf(file)}`);
      fdatasync(file, done);
    },
    fsync: (...[file, done]: Parameters<typeof fsync>) => {
      calls.push(`fsync ${nameOf(file)}`);
      fsync(file, done);
    },
    rename: (...[from, to, done]: Parameters<typeof rename>) => {
      calls.push('rename');
      rename(from, to, done);
    },
  };
});

const nameOf = (descriptor: number) => readlinkSync(`/proc/self/fd/${descriptor}`).split('/').at(-1);

let root: string;
let files: DiskFiles;

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'manifest-files-'));
  files = new DiskFiles(join(root, 'data'));
  await files.lock(['log']);
  calls.length = 0;
});

afterEach(async () => {
  await files.unlock();
  rmSync(root, { recursive: true });
});

function flagsOf(path: string): number {
  const descriptor = readdirSync('/proc/self/fd').find((each) => {
    try {
      return readlinkSync(`/proc/self/fd/${each}`) === path;
    } catch {
      return false;
    }
  });
  return Number.parseInt(/flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8'))?.[1] ?? '', 8);
}

const onLinux = test.runIf(process.platform === 'linux');

onLinux('sync before acknowledgement: each write to an open file is synced by the system', async () => {
  const created = await files.create('log/one', 4096);
  expect(flagsOf(join(root, 'data/log/one')) & constants.O_DSYNC).toBe(constants.O_DSYNC);
  await created.close();
  const opened = await files.open('log/one');
  expect(flagsOf(join(root, 'data/log/one')) & constants.O_DSYNC).toBe(constants.O_DSYNC);
  await opened.close();
});

onLinux('sync before acknowledgement: what a killed process wrote is synced when its file is opened', async () => {
  await (await files.create('log/one', 4096)).close();
  calls.length = 0;
  await (await files.open('log/one')).close();
  expect(calls).toEqual(['fdatasync one']);
});

onLinux('sync before acknowledgement: a new or deleted name is synced with its folder', async () => {
  await (await files.create('log/one.new', 4096)).close();
  calls.length = 0;
  await files.rename('log/one.new', 'log/one');
  await files.remove('log/one');
  expect(calls).toEqual(['rename', 'fsync log', 'fsync log']);
});

test.each([
  ['damaged', (folder: string) => writeFileSync(join(folder, 'CURRENT'), '')],
  ['without one of its files', (folder: string) => writeFileSync(join(folder, 'CURRENT'), 'MANIFEST-000099\n')],
])('a history that is %s is reset, and the data directory is opened', async (_what, damage) => {
  await files.database.put('1', Buffer.from('event'));
  await files.unlock();
  damage(join(root, 'data/history'));
  // As on a file system of its own.
  mkdirSync(join(root, 'data/history/lost+found'));
  const reasons: string[] = [];
  files = new DiskFiles(join(root, 'data'), (reason) => reasons.push(reason));
  await files.lock([]);
  expect(await files.database.keys().all()).toEqual([]);
  expect(reasons).toEqual([expect.stringMatching(/CURRENT|MANIFEST/)]);
});

test('a note replaces the beginning of its file, and is written at the latest when the files are closed', async () => {
  files.note('log/note', Buffer.from('first'));
  files.note('log/note', Buffer.from('later'));
  await files.unlock();
  expect(readFileSync(join(root, 'data/log/note'), 'utf8')).toBe('later');
});

async function completeFile(path: string): Promise<void> {
  await (await files.create(`${path}.new`, 4096)).close();
  await files.rename(`${path}.new`, path);
}

test('reports files that somebody else has deleted, truncated or replaced', async () => {
  const at = (name: string) => join(root, 'data/log', name);
  for (const name of ['deleted', 'replaced', 'intact', 'intact', 'removed']) await completeFile(`log/${name}`);
  for (const name of ['truncated', 'note']) {
    writeFileSync(at(name), 'from an earlier process');
    await files.read(`log/${name}`);
  }
  await files.remove('log/removed');
  files.note('log/note', Buffer.from('optional'));
  expect(await files.missing()).toEqual([]);

  for (const name of ['deleted', 'note']) rmSync(at(name));
  renameSync(at('replaced'), at('replaced.1'));
  writeFileSync(at('replaced'), Buffer.alloc(4096));
  writeFileSync(at('truncated'), '');
  expect(await files.missing()).toEqual(['log/deleted', 'log/replaced', 'log/truncated']);
});

test('without its lock, a process continues only if a restart would fail and the directory is still there', async () => {
  await completeFile('member.json');
  rmSync(join(root, 'data/history/LOCK'));
  await expect(completeFile('log/one')).rejects.toThrow('it was deleted or moved');
  rmSync(join(root, 'data/member.json'));
  await completeFile('log/one');
  expect(await files.missing()).toEqual(['member.json']);
  renameSync(join(root, 'data'), join(root, 'data.old'));
  await expect(completeFile('log/two')).rejects.toThrow('it was deleted or moved');
});

test('writes fail after the directory was deleted, although the system still accepts them', async () => {
  const file = await files.create('log/one', 4096);
  rmSync(join(root, 'data'), { recursive: true });
  await expect
    .poll(() => file.write(Buffer.from('lost'), 0).then(String, String))
    .toContain('it was deleted or moved while this process was running');
  await file.close();
});

test('a process whose directory was moved writes nothing to the one that was put in its place', async () => {
  renameSync(join(root, 'data'), join(root, 'data.old'));
  for (const folder of ['log', 'history']) mkdirSync(join(root, 'data', folder), { recursive: true });
  writeFileSync(join(root, 'data/history/LOCK'), '');
  files.note('log/note', Buffer.from('old'));
  await expect(files.create('log/one', 4096)).rejects.toThrow('another directory was put in its place');
  await files.unlock();
  expect(readdirSync(join(root, 'data/log'))).toEqual([]);
});
