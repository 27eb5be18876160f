import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';
import { ReadOnlyFiles } from '../../../src/consensus/storage/read-only-files.ts';
import { readSnapshot } from '../../../src/member/log/snapshot-keeper.ts';
import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { processScheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { type MigratingMember, migrate } from '../../../src/state/migration/migrate.ts';
import { hashOf } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { unpackOldData } from './old-data.ts';

const logger = pino({ level: 'silent' });
const alone: MigratingMember = { clusterId: 'test', nodeId: 'node-1', initialVoters: ['node-1'] };
const three = ['node-1', 'node-2', 'node-3'];

let directory = '';
const at = (...path: readonly string[]) => join(directory, ...path);

beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'manifest-migration-'));
});

afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(directory, { recursive: true, force: true });
});

async function migrated(place: string, member = alone): Promise<ProjectedState> {
  await migrate(place, member, logger);
  const storage = new DurableStorage(new ReadOnlyFiles(place));
  await storage.open();
  return readSnapshot(storage, processScheduler).finally(() => storage.close());
}

async function migratedThree(): Promise<readonly ProjectedState[]> {
  return Promise.all(three.map((nodeId) => migrated(at(nodeId), { ...alone, nodeId, initialVoters: three })));
}

/** The contents of the files of both old databases. */
function oldFilesIn(place: string): Record<string, string> {
  const paths = ['.', 'snapshots'].flatMap((folder) =>
    fs
      .readdirSync(join(place, folder), { withFileTypes: true })
      .flatMap((entry) => (entry.isFile() ? [join(folder, entry.name)] : [])),
  );
  return Object.fromEntries(paths.map((path) => [path, fs.readFileSync(join(place, path), 'base64')]));
}

it('keeps every value of each instance, the tombstones, and the old files', async () => {
  const { instances, gone } = unpackOldData('one', directory);
  const before = oldFilesIn(at('node-1'));
  const state = await migrated(at('node-1'));
  const found = [...state.catalog.all()].filter(({ registration }) => registration.name !== 'manifest');
  expect(found).toHaveLength(19);
  for (const { registration, status, leaseId, revision, registeredAtMs, lastHeartbeatMs } of found) {
    expect(instances).toContainEqual({
      ...registration,
      status,
      revision,
      lease_id: leaseId,
      registered_at: new Date(registeredAtMs).toISOString(),
      last_heartbeat: new Date(lastHeartbeatMs).toISOString(),
    });
  }
  expect(gone.map((id) => state.tombstone('web', id)?.cause)).toEqual(['deregistered', 'expired', 'deregistered']);
  expect(oldFilesIn(at('node-1', 'format-5'))).toEqual(before);
});

it('gives equal logs the same state, wherever their snapshots end', async () => {
  unpackOldData('lagging', directory);
  const [behind, withoutSnapshot, withSnapshot] = await migratedThree();
  expect(withoutSnapshot && hashOf(withoutSnapshot)).toBe(withSnapshot && hashOf(withSnapshot));
  expect(behind?.appliedIndex).toBeLessThan(withSnapshot?.appliedIndex ?? 0);
});

it('ranks a log of a later term above a longer one', async () => {
  unpackOldData('killed', directory);
  const [middle, longest, newest] = await migratedThree();
  expect(longest?.catalog.service('lost')?.size).toBe(48);
  expect(longest?.appliedIndex).toBeLessThan(middle?.appliedIndex ?? 0);
  expect(middle?.appliedIndex).toBeLessThan(newest?.appliedIndex ?? 0);
  expect(longest?.position.revision).toBeLessThan(middle?.position.revision ?? 0);
  expect(middle?.position.revision).toBeLessThan(newest?.position.revision ?? 0);
});

it('loses nothing if the process is killed at any step', async () => {
  unpackOldData('one', directory);
  const before = oldFilesIn(at('node-1'));
  // A copy has what a kill at this moment would leave.
  const copies: string[] = [];
  for (const step of ['lock', 'create', 'rename', 'unlock'] as const) {
    const original = DiskFiles.prototype[step] as (...parameters: unknown[]) => Promise<never>;
    vi.spyOn(DiskFiles.prototype, step).mockImplementation(async function (this: DiskFiles, ...parameters: unknown[]) {
      const result = await original.apply(this, parameters);
      copies.push(at(`killed-${copies.length}`));
      fs.cpSync(at('node-1'), copies.at(-1) ?? '', { recursive: true });
      return result;
    });
  }
  await migrate(at('node-1'), alone, logger);
  vi.restoreAllMocks();
  const hash = hashOf(await migrated(at('node-1')));
  expect(copies.length).toBeGreaterThan(20);
  for (const copy of copies.filter((_, step) => isLongRun || step % 3 === 0)) {
    // The old release either has all its files, or does not start.
    if (fs.existsSync(join(copy, 'CURRENT'))) expect(oldFilesIn(copy)).toMatchObject(before);
    else expect(fs.readdirSync(copy)).toContain('migrated.ldb');
    expect(hashOf(await migrated(copy))).toBe(hash);
    expect(oldFilesIn(join(copy, 'format-5'))).toEqual(before);
    expect(fs.readdirSync(copy)).not.toContain('migration');
    fs.rmSync(copy, { recursive: true });
  }
});

it.each([
  [{}, 'with --peers node-1=HOST:PORT,node-2=HOST:PORT,node-3=HOST:PORT.'],
  [{ initialVoters: three, nodeId: 'node-2' }, 'with --node-id node-1.'],
  [{ initialVoters: three, clusterId: 'other', joins: true }, 'with --cluster-id test and without --join.'],
])('names the options that the data needs, and changes no file: %j', async (options, advice) => {
  unpackOldData('three', directory);
  const before = oldFilesIn(at('node-1'));
  await expect(migrate(at('node-1'), { ...alone, ...options }, logger)).rejects.toThrow(advice);
  expect(oldFilesIn(at('node-1'))).toEqual(before);
});

const flipByte = (path: string) => {
  const bytes = fs.readFileSync(path);
  bytes.writeUInt8(bytes.readUInt8(bytes.length >> 1) ^ 1, bytes.length >> 1);
  fs.writeFileSync(path, bytes);
};

it.each([
  ['a changed log', '.', '.log', flipByte],
  ['a log that lost its end', '.', '.log', (path: string) => fs.truncateSync(path, fs.statSync(path).size - 200)],
  ['a changed table', '.', '.ldb', flipByte],
  ['a missing table', '.', '.ldb', fs.rmSync],
  ['a missing snapshot', 'snapshots', 'CURRENT', fs.rmSync],
])('rejects %s, and changes no file', async (_title, folder, ending, damage) => {
  unpackOldData('one', directory);
  const name = fs.readdirSync(at('node-1', folder)).find((each) => each.endsWith(ending));
  damage(at('node-1', folder, name ?? ''));
  const before = oldFilesIn(at('node-1'));
  await expect(migrate(at('node-1'), alone, logger)).rejects.toThrow('is from an earlier release, and is damaged');
  expect(oldFilesIn(at('node-1'))).toEqual(before);
});

it('does not migrate while the old release runs', async () => {
  unpackOldData('one', directory);
  const program = `new (require('level').Level)(process.argv[1]).open().then(() => console.log()); process.stdin.resume()`;
  const old = spawn(process.execPath, ['--eval', program, at('node-1')]);
  onTestFinished(() => void old.kill());
  await once(old.stdout, 'data');
  await expect(migrate(at('node-1'), alone, logger)).rejects.toThrow('Another process uses the data directory');
  old.kill();
  await once(old, 'exit');
  expect((await migrated(at('node-1'))).catalog.service('web')?.size).toBe(18);
});

it('does not ignore old files that were put back after the migration', async () => {
  unpackOldData('one', directory);
  await migrate(at('node-1'), alone, logger);
  fs.cpSync(at('node-1', 'format-5'), at('node-1'), { recursive: true });
  await expect(migrate(at('node-1'), alone, logger)).rejects.toThrow('Keep only one');
});
