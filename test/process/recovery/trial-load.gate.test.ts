import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { encodeSnapshotFile } from '../../../src/consensus/storage/snapshot-file.ts';
import type { BackupSchedule } from '../../../src/member/backup/backup-schedule.ts';
import { encodeCapture } from '../../../src/state/registry/snapshot.ts';
import { membership } from '../../consensus/storage/samples.ts';
import { captureOf } from '../../harness/machine-driver.ts';
import { projectDirectory } from '../../harness/python.ts';
import { HandClock } from '../../member/hand-clock.ts';
import { LockDriver } from '../../state/registry/locks/lock-driver.ts';

test('a scheduled backup whose records are each valid, but which no member could load, counts as failed', async () => {
  // Only the build has the program that loads a backup.
  const built: { BackupSchedule: typeof BackupSchedule } = await import(
    join(projectDirectory, 'dist/member/backup/backup-schedule.js')
  );
  const backupDir = mkdtempSync(join(tmpdir(), 'manifest-trial-'));
  onTestFinished(() => rmSync(backupDir, { recursive: true }));
  const machine = new LockDriver();
  machine.claim('a');
  let capture = captureOf(machine.state);
  const origin = { clusterId: 'test', clusterIdentity: 'aaaaaaaa' };
  const backUp = async () =>
    Readable.from(encodeSnapshotFile({ index: 2, term: 1, membership }, encodeCapture(capture), origin));
  const [clock, warnings] = [new HandClock(), [] as string[]];
  const logger = pino({ level: 'warn' }, { write: (line) => warnings.push(JSON.parse(line).reason) });
  const settings = { nodeId: 'a', backupDir, backupEverySeconds: 60, backupKeep: 1 };
  const schedule = new built.BackupSchedule({ ...origin, removals: 0, backUp }, settings, clock, logger);
  await schedule.check();
  const sound = readdirSync(backupDir);
  expect([sound.length, schedule.cannotSave]).toEqual([1, false]);

  capture = { ...capture, leases: [...capture.leases, ...capture.leases] };
  clock.pause(60_000);
  await schedule.check();
  expect([readdirSync(backupDir), schedule.cannotSave]).toEqual([sound, true]);
  expect(warnings).toEqual([expect.stringMatching(/could not be restored.*is a duplicate/)]);
});
