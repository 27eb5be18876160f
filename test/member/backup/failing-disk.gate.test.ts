import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pino } from 'pino';
import { beforeEach, expect, test, vi } from 'vitest';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';
import { encodeBackup } from '../../../src/member/backup/backup.ts';
import type { DataDisk } from '../../../src/member/backup/backup-room.ts';
import { BackupSchedule } from '../../../src/member/backup/backup-schedule.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { createSecretFile } from '../../../src/server/config/secret-writing.ts';
import { processScheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { membership } from '../../consensus/storage/samples.ts';
import { temporaryDirectory } from '../../server/security/secured.ts';
import { HandClock } from '../hand-clock.ts';

type Faults = Partial<Record<'syncDirectory' | 'rm' | 'rename' | 'write', (path: string) => string | false>>;

/** Each fault returns the code of the error with which the call fails for a path. */
const disk = vi.hoisted(() => ({
  faults: {} as Faults,
  check(call: keyof Faults, path = ''): void {
    const code = this.faults[call]?.(path);
    if (code) throw Object.assign(new Error(code), { code, syscall: call });
  },
}));

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>();
  const failing =
    <Args extends unknown[]>(call: keyof Faults, work: (...args: Args) => Promise<void>) =>
    async (...args: Args) => {
      disk.check(call, String(args[0]));
      await work(...args);
    };
  const open: typeof fs.open = async (...args) => {
    const handle = await fs.open(...args);
    if ((await handle.stat()).isDirectory()) handle.sync = failing('syncDirectory', handle.sync.bind(handle));
    return handle;
  };
  const [rm, rename] = [failing('rm', fs.rm), failing('rename', fs.rename)];
  return { ...fs, open, rm, rename, writeFile: failing('write', fs.writeFile) };
});

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  const fsyncSync = (descriptor: number) => {
    if (fs.fstatSync(descriptor).isDirectory()) disk.check('syncDirectory');
    fs.fsyncSync(descriptor);
  };
  const fsync = (descriptor: number, done: (error: unknown) => void) =>
    void Promise.resolve(descriptor).then(fsyncSync).then(done, done);
  return { ...fs, fsync, fsyncSync };
});

const origin = { clusterId: 'test', clusterIdentity: 'aaaaaaaa0000' };
const source = {
  ...origin,
  removals: 0,
  backUp: () => encodeBackup(emptyState(), processScheduler, membership, origin),
};
const partial = '20200101T000000Z_a_aaaaaaaa.snapshot.0123456789ab';

let root = '';
let backupDir = '';
let clock: HandClock;
let warnings: string[];

beforeEach(() => {
  const directory = temporaryDirectory();
  [root, backupDir] = [directory.path, join(directory.path, 'backups')];
  [clock, warnings, disk.faults] = [new HandClock(), [], {}];
  return directory.remove;
});

/** Returns the minutes in the names of the files. The clock begins at minute 13. */
const minutes = () => readdirSync(backupDir).map((name) => Number(name.slice(11, 13)));

async function saveEachMinute(count: number, backupKeep = 2, dataDisk?: DataDisk): Promise<BackupSchedule> {
  const logger = pino({ level: 'warn' }, { write: (line) => warnings.push(JSON.parse(line).msg) });
  const settings = { nodeId: 'a', backupDir, backupEverySeconds: 60, backupKeep };
  const schedule = new BackupSchedule(source, settings, clock, logger, dataDisk);
  for (let minute = 0; minute < count; minute++) {
    await schedule.check();
    clock.pause(60_000);
  }
  return schedule;
}

test.each(['EINVAL', 'ENOTSUP'])('backups rotate on a share that refuses to sync a directory with %s', async (code) => {
  disk.faults.syncDirectory = () => code;
  const { cannotSave } = await saveEachMinute(5);
  expect([minutes(), cannotSave, warnings]).toEqual([[16, 17], false, []]);
});

test('such a share takes a secret file, but no file of the log', async () => {
  disk.faults.syncDirectory = () => 'EINVAL';
  expect(createSecretFile(join(root, 'secret'))).toBe(true);
  await expect(new DiskFiles(root).rename('secret', 'segment')).rejects.toThrow('EINVAL');
});

test('backups whose directory fails to sync are reported, and do not pile up', async () => {
  await saveEachMinute(1);
  disk.faults.syncDirectory = () => 'EIO';
  const { cannotSave } = await saveEachMinute(5);
  expect([minutes(), cannotSave]).toEqual([[16, 17, 18], true]);
});

test('files that cannot be deleted stop neither backups nor other deletions, and are reported once', async () => {
  await saveEachMinute(1);
  writeFileSync(join(backupDir, partial), '');
  const stuck = readdirSync(backupDir);
  disk.faults.rm = (path) => stuck.includes(basename(path)) && 'EPERM';
  const { cannotSave } = await saveEachMinute(5);
  expect([minutes(), cannotSave]).toEqual([[0, 13, 17, 18], false]);
  expect(warnings).toEqual([expect.stringContaining('cannot delete an old backup')]);
});

test('a data disk gets its room although the oldest backup cannot be deleted', async () => {
  await saveEachMinute(3, 9);
  disk.faults.rm = (path) => path.includes('T2213') && 'EPERM';
  const freeBytes = async () => (minutes().includes(14) ? 0 : 1e9);
  await saveEachMinute(1, 9, { holds: async () => true, freeBytes, reserveBytes: () => 1 });
  expect(minutes()).toEqual([13, 15, 16]);
});

test('incomplete files that cannot be deleted take no space', async () => {
  disk.faults = { rename: () => 'EACCES', rm: () => 'EACCES' };
  await saveEachMinute(2);
  expect(readdirSync(backupDir).map((name) => statSync(join(backupDir, name)).size)).toEqual([0, 0]);
});

test('a disk that is full of surplus backups takes new ones again', async () => {
  await saveEachMinute(5, 9);
  disk.faults.write = () => minutes().length > 4 && 'ENOSPC';
  await saveEachMinute(1);
  expect(minutes()).toEqual([17, 18]);
});

test('a disk that stays full keeps the last good backup, also if newer backups are damaged', async () => {
  await saveEachMinute(4, 9);
  const [good = '', ...newer] = readdirSync(backupDir).map((name) => join(backupDir, name));
  for (const file of newer) writeFileSync(file, readFileSync(file).subarray(0, 40));
  disk.faults.write = () => 'ENOSPC';
  const { cannotSave } = await saveEachMinute(3);
  expect([existsSync(good), minutes(), cannotSave]).toEqual([true, [13, 16], true]);
});
