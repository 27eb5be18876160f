import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { encodeSnapshotFile } from '../../../src/consensus/storage/snapshot-file.ts';
import { encodeBackup } from '../../../src/member/backup/backup.ts';
import { type DataDisk, dataDiskOf } from '../../../src/member/backup/backup-room.ts';
import { BackupSchedule } from '../../../src/member/backup/backup-schedule.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { processScheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { encodeCapture } from '../../../src/state/registry/snapshot.ts';
import { membership } from '../../consensus/storage/samples.ts';
import { captureOf } from '../../harness/machine-driver.ts';
import { HandClock } from '../hand-clock.ts';

const hourMs = 3_600_000;
const origin = { clusterId: 'test', clusterIdentity: 'aaaaaaaa0000' };
const backUp = () => encodeBackup(emptyState(), processScheduler, membership, origin);

let backupDir = '';
let clock: HandClock;
let warnings: string[];
let source: { clusterIdentity: string | null; removals: number; backUp: typeof backUp };

beforeEach(() => {
  backupDir = mkdtempSync(join(tmpdir(), 'manifest-schedule-'));
  clock = new HandClock();
  warnings = [];
  source = { clusterIdentity: origin.clusterIdentity, removals: 0, backUp };
});
afterEach(() => rmSync(backupDir, { recursive: true }));

function newSchedule(disk?: DataDisk, backupKeep = 2): BackupSchedule {
  const logger = pino({ level: 'warn' }, { write: (line) => warnings.push(JSON.parse(line).reason) });
  return new BackupSchedule(
    source,
    { nodeId: 'a', backupDir, backupEverySeconds: 3_600, backupKeep },
    clock,
    logger,
    disk,
  );
}

const files = () => readdirSync(backupDir).sort();

async function checkHourly(schedule: BackupSchedule, hours: number): Promise<void> {
  for (let hour = 0; hour < hours; hour++) {
    await schedule.check();
    clock.pause(hourMs);
  }
}

test('a backup that could not be restored replaces no good one', async () => {
  const schedule = newSchedule(undefined, 1);
  await checkHourly(schedule, 1);
  const good = files();
  const capture = captureOf(emptyState());
  const tombstones = [{ name: 'web', id: 'a', leaseId: -1, cause: 'expired', atWallMs: 0, atLeaseMs: 0 }] as const;
  const parts = encodeSnapshotFile(
    { index: 0, term: 0, membership },
    encodeCapture({ ...capture, tombstones }),
    origin,
  );
  source.backUp = async () => Readable.from(parts);
  await schedule.check();
  expect(files()).toEqual(good);
  expect(schedule.cannotSave).toBe(true);
  expect(warnings).toEqual([expect.stringMatching(/was not saved, because it could not be restored.*'-1'/)]);
});

test('keeps the newest backups, and a restart neither postpones nor repeats one', async () => {
  await checkHourly(newSchedule(), 3);
  expect(files()).toEqual(['20231114T231321Z_a_aaaaaaaa.snapshot', '20231115T001321Z_a_aaaaaaaa.snapshot']);
  await newSchedule().check();
  clock.pause(hourMs - 1_000);
  const restarted = newSchedule();
  await restarted.check();
  expect(files()).toEqual(['20231115T001321Z_a_aaaaaaaa.snapshot', '20231115T011321Z_a_aaaaaaaa.snapshot']);
  expect(restarted.ageSeconds).toBe(3_599);
});

test('deletes its incomplete files, but nothing of other members, other clusters or the operator', async () => {
  const kept = [
    '20200101T000000Z_a_aaaaaaaa.snapshot.gz',
    '20200101T000000Z_a_bbbbbbbb.snapshot',
    '20200101T000000Z_b_aaaaaaaa.snapshot',
    'before-upgrade_a_aaaaaaaa.snapshot',
  ];
  const incomplete = '20200101T000000Z_a_aaaaaaaa.snapshot.0123456789ab';
  for (const name of [...kept, incomplete]) writeFileSync(join(backupDir, name), '');
  await checkHourly(newSchedule(), 3);
  expect(files().filter((name) => !name.startsWith('2023'))).toEqual(kept);
  expect(files()).toHaveLength(kept.length + 2);
});

test('keeps the old backups while new ones fail, warns once, and reports their age', async () => {
  const schedule = newSchedule();
  expect(schedule.ageSeconds).toBe(Number.POSITIVE_INFINITY);
  await checkHourly(schedule, 2);
  const before = files();
  source.backUp = async () =>
    (async function* () {
      yield Buffer.from('damaged');
    })();
  await checkHourly(schedule, 3);
  expect(files()).toEqual(before);
  expect(schedule.ageSeconds).toBe(4 * 3_600);
  expect(warnings).toEqual([expect.stringContaining('not a complete backup')]);
  source.backUp = backUp;
  await schedule.check();
  expect(schedule.ageSeconds).toBe(0);
});

test('reports that backups fail until one is saved, but does not blame the disk for a missing leader', async () => {
  const schedule = newSchedule();
  const failsAfter = async (error?: Error) => {
    source.backUp = error ? () => Promise.reject(error) : backUp;
    await schedule.check();
    return schedule.cannotSave;
  };
  expect(await failsAfter(new RegistryError('service_unavailable', 'No leader.'))).toBe(false);
  expect(await failsAfter(new Error('The disk is full.'))).toBe(true);
  expect(await failsAfter()).toBe(false);
});

async function withHangingBackup(): Promise<BackupSchedule> {
  const schedule = newSchedule();
  await new Promise<void>((begun) => {
    source.backUp = async () =>
      (async function* () {
        yield Buffer.from('beginning');
        await new Promise(() => begun());
      })();
    schedule.start();
  });
  return schedule;
}

test('stopping abandons a backup that makes no progress', async () => {
  const schedule = await withHangingBackup();
  await schedule.stop();
  expect([files(), warnings]).toEqual([[], []]);
});

test('reports that backups fail if one hangs in the middle', async () => {
  const schedule = await withHangingBackup();
  await clock.pass(61_000, 1_000);
  expect(schedule.cannotSave).toBe(true);
  await schedule.stop();
});

test('backups that are dated in the future postpone nothing, and count as the oldest', async () => {
  const future = ['20980101T000000Z_a_aaaaaaaa.snapshot', '20990101T000000Z_a_aaaaaaaa.snapshot'];
  for (const name of [...future, `${future[0]}.0123456789ab`]) writeFileSync(join(backupDir, name), '');
  await checkHourly(newSchedule(), 1);
  expect(files().map((name) => name.slice(0, 4))).toEqual(['2023', '2099']);
  await checkHourly(newSchedule(), 1);
  expect(files().map((name) => name.slice(0, 4))).toEqual(['2023', '2023']);
});

/** A data disk with three backups. Its `capacity` counts in backups, and its reserve is as large as 10 backups. */
async function sharedDisk(capacity: number) {
  await checkHourly(newSchedule(undefined, 24), 3);
  const usedBytes = () => files().reduce((sum, name) => sum + statSync(join(backupDir, name)).size, 0);
  const backupBytes = usedBytes() / 3;
  const disk = {
    ...dataDiskOf(tmpdir(), () => 10 * backupBytes),
    capacity,
    freeBytes: async (): Promise<number> => disk.capacity * backupBytes - usedBytes(),
  };
  return { disk, schedule: newSchedule(disk, 24), before: files() };
}

test('deletes the oldest backup to make room, and reports that until there is space again', async () => {
  const { disk, schedule, before } = await sharedDisk(23.5);
  await checkHourly(schedule, 1);
  expect(files()).toEqual([...before.slice(1), expect.any(String)]);
  expect([schedule.keepsFewer, schedule.cannotSave]).toEqual([true, false]);
  disk.capacity = 100;
  await schedule.check();
  expect([files().length, schedule.keepsFewer]).toEqual([4, false]);
});

test('gives space to the growing data although no backup is due', async () => {
  const { disk, schedule } = await sharedDisk(100);
  await schedule.check();
  const newest = files().slice(-1);
  disk.capacity = 5;
  await schedule.check();
  expect([files(), schedule.keepsFewer]).toEqual([newest, true]);
});

test('skips a backup that would use the reserve, and encodes it again only when there is more space', async () => {
  const { disk, schedule, before } = await sharedDisk(11.9);
  source.backUp = vi.fn(backUp);
  await schedule.check();
  await schedule.check();
  expect([files(), schedule.cannotSave]).toEqual([before.slice(-1), true]);
  expect(warnings.at(-1)).toContain('less than the reserve');
  expect(source.backUp).toHaveBeenCalledOnce();
  disk.capacity = 12.1;
  await schedule.check();
  expect([files().length, schedule.cannotSave]).toEqual([2, false]);
});

test('keeps the last good backup on a full disk, although a damaged one is newer', async () => {
  const { schedule, before } = await sharedDisk(3);
  writeFileSync(join(backupDir, String(before[2])), 'damaged');
  await schedule.check();
  expect(files()).toEqual([before[1]]);
});

test('a full data disk does not affect the backups on another disk', async () => {
  const { disk, schedule } = await sharedDisk(3);
  disk.holds = async () => false;
  await schedule.check();
  expect(files()).toHaveLength(4);
});

test('a removal causes an extra backup, which neither displaces nor postpones the regular ones', async () => {
  const schedule = newSchedule();
  await checkHourly(schedule, 1);
  await schedule.check();
  const regular = files();
  for (let minute = 0; minute < 3; minute++) {
    clock.pause(60_000);
    source.removals++;
    await schedule.check();
  }
  const withExtra = files();
  expect(withExtra).toEqual([...regular, expect.stringMatching(/Z_a_aaaaaaaa_extra\.snapshot$/)]);
  clock.pause(60_000);
  await schedule.check();
  expect(files()).toEqual(withExtra);
  clock.pause(hourMs - 4 * 60_000);
  await schedule.check();
  expect(files()).toEqual([regular[1], expect.stringMatching(/Z_a_aaaaaaaa\.snapshot$/)]);
});

test('under constant removals, extra backups take about a tenth of the time', async () => {
  const schedule = newSchedule();
  await schedule.check();
  let saves = 0;
  source.backUp = () => {
    saves++;
    clock.pause(10_000);
    return backUp();
  };
  for (const endMs = clock.monotonicMs() + 600_000; clock.monotonicMs() < endMs; clock.pause(5_000)) {
    source.removals++;
    await schedule.check();
  }
  expect(saves).toBe(7);
});
