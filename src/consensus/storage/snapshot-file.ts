import { checksum } from '../log-encoding/checksum.ts';
import type { LogStart, SnapshotMeta } from '../raft/types.ts';
import { damage } from './failures.ts';
import type { DataFile, Files } from './files.ts';
import { snapshotFolder } from './folders.ts';
import { type SnapshotReader, type SnapshotWriter, StorageDamagedError, type StoredSnapshot } from './storage.ts';

/*
 * A snapshot is a file of records: its chunks, and then its description as JSON. A record is a CRC32C of the rest (4 bytes),
 * the size of its content (4), whether it is the description (1), and the content.
 */

const headerBytes = 9;
/** This limit is larger than any chunk. It keeps a damaged size field from allocating all memory. */
const maxContentBytes = 64 * 1024 * 1024;
/** A start keeps this much of a snapshot in memory between its verification and its decoding. */
const maxVerifiedBytes = 128 * 1024 * 1024;
export const snapshotPath = ({ index, term }: LogStart) => `${snapshotFolder}/${index}-${term}.snapshot`;

/** Whether this snapshot is the backup that a restored cluster began with. Only such a snapshot has term 0. */
export const isRestored = ({ term }: LogStart) => term === 0;

/** The cluster from which a backup was taken. */
export interface SnapshotOrigin {
  readonly clusterId: string;
  readonly clusterIdentity: string | null;
}

export interface Description extends StoredSnapshot {
  readonly logStartIndex: number;
  /** Only backups have an origin. */
  readonly origin?: SnapshotOrigin;
}

/** The position of each complete snapshot in the folder, the newest first. */
export async function listSnapshots(files: Files): Promise<readonly LogStart[]> {
  const names = (await files.list(snapshotFolder)).map((name) => /^(\d+)-(\d+)\.snapshot$/.exec(name));
  return names
    .flatMap((match) => (match ? [{ index: Number(match[1]), term: Number(match[2]) }] : []))
    .sort((a, b) => b.index - a.index);
}

/** A complete snapshot. Its file stays open, so a reader can finish even after a newer snapshot has replaced it. */
export class SnapshotFile {
  readonly stored: StoredSnapshot;
  /** The log must keep all entries after this index. */
  readonly logStartIndex: number;
  readonly #files: Files;
  readonly #file: DataFile;
  /** The offset of each chunk in the file. */
  readonly #offsets: readonly number[];
  /** The chunks that `open` has read, by their offsets. The first reader takes each, and so reads nothing again. */
  #verified = new Map<number, Buffer>();
  /** The reference count: the store, each open reader and each running read. The file is closed when it reaches 0. */
  #users = 1;

  constructor(files: Files, file: DataFile, { logStartIndex, ...stored }: Description, offsets: readonly number[]) {
    this.#files = files;
    this.#file = file;
    this.stored = stored;
    this.logStartIndex = logStartIndex;
    this.#offsets = offsets;
  }

  /** Reads and verifies the whole file. @throws StorageDamagedError */
  static async open(files: Files, position: LogStart): Promise<SnapshotFile> {
    const path = snapshotPath(position);
    const file = await files.open(path);
    const offsets: number[] = [];
    const verified = new Map<number, Buffer>();
    const description = await readSnapshotFile(file, path, (chunk, offset) => {
      offsets.push(offset);
      if (offset < maxVerifiedBytes) verified.set(offset, chunk);
    });
    if (snapshotPath(description.meta) !== path)
      throw new StorageDamagedError(`${path} does not contain the snapshot that its name describes`);
    const snapshot = new SnapshotFile(files, file, description, offsets);
    snapshot.#verified = verified;
    return snapshot;
  }

  reader(): SnapshotReader {
    this.#users++;
    let isOpen = true;
    return {
      snapshot: this.stored,
      chunk: async (index) => {
        if (!isOpen) throw new Error(`The reader of the snapshot at ${this.stored.meta.index} is closed.`);
        return this.#chunk(index);
      },
      close: () => {
        if (isOpen) this.release();
        isOpen = false;
      },
    };
  }

  async #chunk(index: number): Promise<Uint8Array> {
    const offset = this.#offsets[index];
    const { meta } = this.stored;
    if (offset === undefined) throw new RangeError(`The snapshot at ${meta.index} has no chunk ${index}.`);
    const verified = this.#verified.get(offset);
    if (verified && this.#verified.delete(offset)) return verified;
    // The read takes its own reference, because the reader may be closed before the read ends.
    this.#users++;
    try {
      return (await readRecord(this.#file, offset, snapshotPath(meta))).content;
    } catch (error) {
      throw error instanceof StorageDamagedError ? damage(error, this.#files.place) : error;
    } finally {
      this.release();
    }
  }

  /** Drops one reference, and closes the file after the last. Each user must call this exactly once. */
  release(): void {
    if (--this.#users === 0) this.#file.close().catch(() => {});
  }

  remove(): Promise<void> {
    return this.#files.remove(snapshotPath(this.stored.meta));
  }
}

/**
 * Reads and verifies a whole snapshot file.
 * @param take is called with each chunk
 * @throws StorageDamagedError
 */
export async function readSnapshotFile(
  file: Pick<DataFile, 'read'>,
  path: string,
  take: (chunk: Buffer, offset: number) => Promise<void> | void,
): Promise<Description> {
  let [chunkCount, sizeBytes, whole] = [0, 0, 0];
  for (let offset = 0; ;) {
    const { content, isDescription } = await readRecord(file, offset, path);
    if (isDescription) {
      const description = JSON.parse(content.toString()) as Description;
      const found = { ...description, chunkCount, sizeBytes, checksum: whole };
      const rest = await file.read(offset + headerBytes + content.length, 1);
      if (JSON.stringify(found) === content.toString() && rest.length === 0) return description;
      throw new StorageDamagedError(`${path} does not contain the snapshot that it describes`);
    }
    await take(content, offset);
    offset += headerBytes + content.length;
    chunkCount++;
    sizeBytes += content.length;
    whole = checksum(content, whole);
  }
}

/** Reads and verifies only the first chunk of a snapshot file. @throws StorageDamagedError */
export async function readFirstChunk(file: Pick<DataFile, 'read'>, path: string): Promise<Buffer> {
  return (await readRecord(file, 0, path)).content;
}

/** Yields the bytes of a whole snapshot file, record by record. */
export function* encodeSnapshotFile(
  meta: SnapshotMeta,
  chunks: Iterable<Uint8Array>,
  origin: SnapshotOrigin,
): Generator<Buffer, void, undefined> {
  let [chunkCount, sizeBytes, whole] = [0, 0, 0];
  for (const chunk of chunks) {
    yield encodeRecord(chunk, false);
    chunkCount++;
    sizeBytes += chunk.length;
    whole = checksum(chunk, whole);
  }
  const description = { meta, chunkCount, sizeBytes, checksum: whole, logStartIndex: meta.index, origin };
  yield encodeRecord(Buffer.from(JSON.stringify(description)), true);
}

function encodeRecord(content: Uint8Array, isDescription: boolean): Buffer {
  const record = Buffer.allocUnsafe(headerBytes + content.length);
  record.writeUInt32LE(content.length, 4);
  record[8] = isDescription ? 1 : 0;
  record.set(content, headerBytes);
  record.writeUInt32LE(checksum(record.subarray(4)));
  return record;
}

async function readRecord(file: Pick<DataFile, 'read'>, offset: number, path: string) {
  const header = await file.read(offset, headerBytes);
  const sizeBytes = header.length === headerBytes ? header.readUInt32LE(4) : Number.POSITIVE_INFINITY;
  const content = await file.read(offset + headerBytes, Math.min(sizeBytes, maxContentBytes));
  if (content.length < sizeBytes || checksum(content, checksum(header.subarray(4))) !== header.readUInt32LE()) {
    // A checksum covers a whole record, so the exact byte is unknown.
    const end = offset + header.length + content.length;
    const place = end === offset ? `at byte ${end}, where it ends too early` : `between byte ${offset} and byte ${end}`;
    throw new StorageDamagedError(`${path} is damaged ${place}`);
  }
  return { content, isDescription: header[8] === 1 };
}

/** Runs work that changes files, unless an earlier change has failed. */
export type Change = <T>(work: () => Promise<T>) => Promise<T>;

/** A snapshot that is being written, under a name that `listSnapshots` ignores. */
export class StagedSnapshot implements SnapshotWriter {
  readonly meta: SnapshotMeta;
  readonly #files: Files;
  readonly #path: string;
  readonly #file: DataFile;
  readonly #change: Change;
  readonly #offsets: number[] = [];
  #endOffset = 0;
  #sizeBytes = 0;
  #checksum = 0;
  #isClosed = false;

  private constructor(files: Files, change: Change, meta: SnapshotMeta, path: string, file: DataFile) {
    this.#files = files;
    this.meta = meta;
    this.#path = path;
    this.#file = file;
    this.#change = change;
  }

  /** @param name a number for the temporary file, which this process must not use twice */
  static async create(files: Files, change: Change, meta: SnapshotMeta, name: number): Promise<StagedSnapshot> {
    const path = `${snapshotFolder}/${name}.new`;
    return new StagedSnapshot(files, change, meta, path, await files.create(path, 0));
  }

  get chunkCount(): number {
    return this.#offsets.length;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get checksum(): number {
    return this.#checksum;
  }

  async append(chunk: Uint8Array): Promise<void> {
    if (this.#isClosed) throw new Error(`The snapshot at ${this.meta.index} is not being staged any more.`);
    this.#offsets.push(this.#endOffset);
    this.#sizeBytes += chunk.length;
    this.#checksum = checksum(chunk, this.#checksum);
    await this.#change(() => this.#write(chunk, false));
  }

  async #write(content: Uint8Array, isDescription: boolean): Promise<void> {
    const record = encodeRecord(content, isDescription);
    const offset = this.#endOffset;
    this.#endOffset += record.length;
    await this.#file.write(record, offset);
  }

  get isOpen(): boolean {
    return !this.#isClosed;
  }

  /** Stops accepting chunks. The file stays open for `finish` or `discard`. */
  close(): void {
    this.#isClosed = true;
  }

  async finish(logStartIndex: number): Promise<SnapshotFile> {
    const { meta, chunkCount, sizeBytes, checksum: whole } = this;
    const description = { meta, chunkCount, sizeBytes, checksum: whole, logStartIndex };
    await this.#write(Buffer.from(JSON.stringify(description)), true);
    await this.#files.rename(this.#path, snapshotPath(meta));
    return new SnapshotFile(this.#files, this.#file, description, this.#offsets);
  }

  async abort(): Promise<void> {
    if (!this.#isClosed) await this.#change(() => this.discard());
  }

  async discard(): Promise<void> {
    this.close();
    await this.#file.close();
    await this.#files.remove(this.#path);
  }
}
