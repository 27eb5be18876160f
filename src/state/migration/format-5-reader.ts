import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Level } from 'level';
import { checksum } from '../../consensus/log-encoding/checksum.ts';
import type { HardState, LogStart, NodeId } from '../../consensus/raft/types.ts';
import { reasonsOf } from '../../consensus/storage/failures.ts';
import { findDamagedTable } from '../../consensus/storage/leveldb-tables.ts';
import { UnknownFormatError } from '../../consensus/storage/member-file.ts';
import { StorageDamagedError, type StorageIdentity } from '../../consensus/storage/storage.ts';

/*
 * Format 5 has two LevelDB databases: the log in the data directory, and the chunks of the snapshot in its folder
 * `snapshots`. A value is a CRC32C of its key and the rest (4 bytes), a version (1), and its content. The entries of
 * one write are one value. Each entry begins with a checksum and a version too, where the checksum continues that of
 * the previous entry, and has its size (4), term (8) and kind (1).
 */

const valueVersion = 4;
const sealBytes = 5;
const entryHeaderBytes = 13;
const membershipKind = 2;

type Database = Level<string, Buffer>;

interface SnapshotRecord {
  readonly meta: LogStart & { readonly membership: { readonly voters: readonly NodeId[] } };
  readonly staging: number;
  readonly chunkCount: number;
  readonly checksum: number;
  readonly epoch: number;
  readonly firstRun: { readonly firstIndex: number; readonly checksumBefore: number };
}

export interface OldData {
  readonly identity: StorageIdentity;
  /** The voters of the cluster. The release that wrote format 5 could not change them. */
  readonly voters: readonly NodeId[];
  /** The chunks of the snapshot; empty if the log was never compacted. */
  readonly chunks: readonly Buffer[];
  /** All commands after the snapshot, including those that the member does not know to be committed. */
  readonly commands: readonly { readonly index: number; readonly data: Buffer }[];
  readonly last: LogStart;
}

/**
 * Reads and verifies all data. LevelDB rewrites its files and drops damaged parts, so `directory` has to be a copy.
 * @returns `null` if the member never stored anything
 * @throws StorageDamagedError; UnknownFormatError
 */
export function readOldData(directory: string): Promise<OldData | null> {
  return withDatabase(directory, async (database) => {
    await refuseIfShort(database, directory);
    if ((await database.keys({ limit: 1 }).all()).length === 0) return null;
    const json = async <T>(key: string) => JSON.parse((await readContent(database, key)).toString()) as T;
    const identity = await json<StorageIdentity>('identity');
    const { commitIndex } = await json<HardState>('hard-state');
    const record = await json<SnapshotRecord>('snapshot');
    const { commands, last } = await readLog(database, record);
    if (last.index < Math.max(commitIndex, record.meta.index)) {
      throw new StorageDamagedError(`the log ends at entry ${last.index}, but later ones are committed`);
    }
    const chunks = record.chunkCount === 0 ? [] : await readChunks(join(directory, 'snapshots'), record);
    return { identity, voters: record.meta.membership.voters, chunks, commands, last };
  });
}

async function withDatabase<T>(folder: string, read: (database: Database) => Promise<T>): Promise<T> {
  const table = await findDamagedTable(folder);
  if (table) throw new StorageDamagedError(`${table} fails its checksum`);
  const database: Database = new Level(folder, { valueEncoding: 'buffer', createIfMissing: false });
  try {
    await database.open();
    return await read(database);
  } catch (error) {
    const reasons = reasonsOf(error);
    if (!/Corruption|does not exist|No such file/.test(reasons)) throw error;
    throw new StorageDamagedError(`LevelDB reports: ${reasons}`);
  } finally {
    await database.close();
  }
}

/**
 * Throws if the log has lost its end, which LevelDB does not notice. The file `ACKNOWLEDGED` has the number of a write
 * that the log must contain.
 */
async function refuseIfShort(database: Database, directory: string): Promise<void> {
  const acknowledged = await readFile(join(directory, 'ACKNOWLEDGED'))
    .then((note) => unsealed('ACKNOWLEDGED', note).readBigUInt64BE())
    // The old release never synced this file, so a damaged or missing file is ignored.
    .catch(() => 0n);
  const last = await database.get('~batch');
  const found = last ? unsealed('~batch', last).readBigUInt64BE() : 0n;
  if (found < acknowledged) {
    throw new StorageDamagedError(`the log ends with write ${found}, but write ${acknowledged} was completed`);
  }
}

async function readLog(database: Database, record: SnapshotRecord): Promise<Pick<OldData, 'commands' | 'last'>> {
  const { meta, epoch, firstRun } = record;
  const prefix = `run/${hex(epoch, 8)}`;
  const keyOf = (index: number) => `${prefix}/${hex(index, 14)}`;
  const commands: OldData['commands'][number][] = [];
  let last = { index: firstRun.firstIndex - 1, term: meta.term };
  let previous = firstRun.checksumBefore;
  for await (const [key, run] of database.iterator({ gte: keyOf(firstRun.firstIndex), lt: `${prefix}0` })) {
    if (key !== keyOf(last.index + 1)) throw new StorageDamagedError(`entry ${last.index + 1} is missing from the log`);
    previous = checksum(Buffer.from(key), previous);
    for (let rest = run; rest.length > 0;) {
      const index = last.index + 1;
      if (rest.length < sealBytes + entryHeaderBytes) throw new StorageDamagedError(`entry ${index} is cut short`);
      const end = sealBytes + entryHeaderBytes + rest.readUInt32BE(sealBytes);
      const entry = unsealed(`entry ${index}`, rest.subarray(0, end), previous);
      last = { index, term: Number(entry.readBigUInt64BE(4)) };
      if (index > meta.index && entry[12] !== membershipKind) {
        commands.push({ index, data: entry.subarray(entryHeaderBytes) });
      }
      previous = rest.readUInt32BE();
      rest = rest.subarray(end);
    }
  }
  return { commands, last };
}

function readChunks(folder: string, record: SnapshotRecord): Promise<readonly Buffer[]> {
  return withDatabase(folder, async (database) => {
    const chunks: Buffer[] = [];
    while (chunks.length < record.chunkCount) {
      chunks.push(await readContent(database, `chunk/${hex(record.staging, 8)}/${hex(chunks.length, 8)}`));
    }
    if (chunks.reduce((whole, chunk) => checksum(chunk, whole), 0) === record.checksum) return chunks;
    throw new StorageDamagedError('the snapshot fails its checksum');
  });
}

async function readContent(database: Database, key: string): Promise<Buffer> {
  const value = await database.get(key);
  if (!value) throw new StorageDamagedError(`"${key}" is missing`);
  return unsealed(key, value);
}

function unsealed(key: string, value: Buffer, previous = checksum(Buffer.from(key))): Buffer {
  if (value.length < sealBytes || checksum(value.subarray(4), previous) !== value.readUInt32BE()) {
    throw new StorageDamagedError(`"${key}" fails its checksum`);
  }
  if (value[4] !== valueVersion) throw new UnknownFormatError(value.readUInt8(4));
  return value.subarray(sealBytes);
}

const hex = (value: number, digits: number) => value.toString(16).padStart(digits, '0');
