import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { processScheduler } from '../../../src/base/runtime/scheduler.ts';
import { encodeBackup } from '../../../src/member/backup/backup.ts';
import { BackupSchedule } from '../../../src/member/backup/backup-schedule.ts';
import { RegistryError } from '../../../src/model/errors.ts';
import { RegistryState } from '../../../src/registry/registry-state.ts';
import { membership } from '../../storage/samples.ts';
import { HandClock } from '../hand-clock.ts';

const hourMs = 3_600_000;
const origin = { clusterId: 'test', clusterIdentity: 'aaaaaaaa0000' };
const backUp = () => encodeBackup(new RegistryState(), processScheduler, membership, origin);

let backupDir = '';
let clock: HandClock;
let warnings: string[];
let source: { clusterIdentity: string | null; backUp: typeof backUp };

beforeEach(() => {
  backupDir = mkdtempSync(join(tmpdir(), 'manifest-schedule-'));
  clock = new HandClock();
  warnings = [];
  source = { clusterIdentity: origin.clusterIdentity, backUp };
});
afterEach(() => rmSync(backupDir, { recursive: true }));

function newSchedule(): BackupSchedule {
  const logger = pino({ level: 'warn' }, { write: (line) => warnings.push(JSON.parse(line).reason) });
  return new BackupSchedule(
    source,
    { nodeId: 'a', backupDir, backupEverySeconds: 3_600, backupKeep: 2 },
    clock,
    logger,
  );
}

const files = () => readdirSync(backupDir).sort();

async function checkHourly(schedule: BackupSchedule, hours: number): Promise<void> {
  for (let hour = 0; hour < hours; hour++) {
    await schedule.check();
    clock.pause(hourMs);
  }
}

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

test('deletes its incomplete files, but nothing of other members, other clusters, the future or the operator', async () => {
  const kept = [
    '20200101T000000Z_a_aaaaaaaa.snapshot.gz',
    '20200101T000000Z_a_bbbbbbbb.snapshot',
    '20200101T000000Z_b_aaaaaaaa.snapshot',
    '20990101T000000Z_a_aaaaaaaa.snapshot',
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

test('says that backups fail until one is saved, but does not blame the disk for a missing leader', async () => {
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

test('says that backups fail if one hangs in the middle', async () => {
  const schedule = await withHangingBackup();
  await clock.pass(61_000, 1_000);
  expect(schedule.cannotSave).toBe(true);
  await schedule.stop();
});
