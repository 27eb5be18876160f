import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import { BackupSchedule } from '../../../src/member/backup/backup-schedule.ts';
import { HandClock } from '../hand-clock.ts';

/** A network disk whose server is down: no call returns. */
const { blocking, hanging } = vi.hoisted(() => ({ blocking: vi.fn(), hanging: () => new Promise(() => {}) }));
vi.mock('node:fs', async (original) => ({ ...(await original<object>()), statSync: blocking, mkdirSync: blocking }));
vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  stat: hanging,
  mkdir: hanging,
  readdir: hanging,
}));

test('a backup directory that does not respond is reported, and does not block the event loop', async () => {
  const clock = new HandClock();
  const warnings: string[] = [];
  const schedule = new BackupSchedule(
    { clusterIdentity: 'aaaaaaaa', removals: 0, backUp: vi.fn() },
    { nodeId: 'a', backupDir: '/backups', backupEverySeconds: 3_600, backupKeep: 2 },
    clock,
    pino({ level: 'warn' }, { write: (line) => warnings.push(JSON.parse(line).reason) }),
  );
  schedule.start();
  await clock.pass(5_000, 1_000);
  expect(blocking).not.toHaveBeenCalled();
  expect(schedule.cannotSave).toBe(false);
  await clock.pass(60_000, 1_000);
  expect([schedule.cannotSave, warnings]).toEqual([true, ['/backups does not respond']]);
});
