import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';
import { findDamagedTable, verifyTable } from '../../../src/consensus/storage/leveldb-tables.ts';
import { VerifiedTables } from '../../../src/consensus/storage/verified-tables.ts';

let root: string;
let folder: string;
let name: string;
let table: Buffer;

/** Starts and stops a member's files. @returns the number of keys, and why the history was deleted */
async function restart(): Promise<readonly [number, ...string[]]> {
  const reasons: string[] = [];
  const files = new DiskFiles(root, (reason) => reasons.push(reason));
  await files.lock([]);
  const { length } = await files.database.keys().all();
  await files.unlock();
  return [length, ...reasons];
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'manifest-tables-'));
  folder = join(root, 'history');
  const files = new DiskFiles(root);
  await files.lock([]);
  // A block for each key, and an index that is worth compressing.
  for (let i = 0; i < 12; i++) await files.database.put(String(i).padStart(16, '0'), Buffer.alloc(4_096, i));
  await files.unlock();
  // LevelDB writes a table when it opens the database.
  await restart();
  name = readdirSync(folder).find((each) => each.endsWith('.ldb')) ?? '';
  table = readFileSync(join(folder, name));
});

afterEach(() => rmSync(root, { recursive: true }));

function flip(at: number): void {
  const damaged = Buffer.from(table);
  damaged.writeUInt8(table.readUInt8(at) ^ (1 << (at % 8)), at);
  writeFileSync(join(folder, name), damaged);
}

test('a flipped bit is found in each byte before the footer of a table', async () => {
  expect(await findDamagedTable(folder)).toBeNull();
  const missed: number[] = [];
  for (let at = 0; at < table.length - 48; at++) {
    flip(at);
    if ((await findDamagedTable(folder)) !== name) missed.push(at);
  }
  expect(missed).toEqual([]);
});

test('a history with a damaged table is reset, because LevelDB could end the process', async () => {
  expect(await restart()).toEqual([12]);
  flip(100);
  expect(await restart()).toEqual([0, `${name} is damaged`]);
  expect(await restart()).toEqual([0]);
});

test('the history is kept if a crash has left an incomplete table', async () => {
  writeFileSync(join(folder, '000099.ldb'), table.subarray(0, 1_000));
  expect(await restart()).toEqual([12]);
});

async function runForAMinute(): Promise<void> {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const files = new DiskFiles(root);
  await files.lock([]);
  vi.advanceTimersByTime(60_000);
  await files.unlock();
  vi.useRealTimers();
}

test('a start skips the tables that the last process has verified, and the start after it does not', async () => {
  await runForAMinute();
  const verify = vi.fn(verifyTable);
  await new VerifiedTables(folder, verify).findDamaged();
  expect(verify).not.toHaveBeenCalled();
  await new VerifiedTables(folder, verify).findDamaged();
  expect(verify).toHaveBeenCalledWith(folder, name);
});

test('a verified table is verified again after it was written to', async () => {
  await runForAMinute();
  flip(100);
  expect(await restart()).toEqual([0, `${name} is damaged`]);
});
