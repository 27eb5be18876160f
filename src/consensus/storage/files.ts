import { close, constants, fdatasync, fsync, open, read, readdir, readFile, rename, rm, stat, write } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Level } from 'level';
import { databaseFolder } from './folders.ts';
import { makeDirectory } from './make-directory.ts';
import { NoteFile } from './note-file.ts';
import { StorageLockedError } from './storage.ts';
import { VerifiedTables } from './verified-tables.ts';

export interface DataFile {
  /** The bytes are durable when the promise resolves. */
  write(bytes: Uint8Array, offset: number): Promise<void>;
  /** Returns fewer bytes than requested at the end of the file. */
  read(offset: number, sizeBytes: number): Promise<Buffer>;
  close(): Promise<void>;
}

/** The files of a data directory, by relative path. A change is durable when its promise resolves; `note` is the exception. */
export interface Files {
  readonly backend: string;
  /** The directory of the files, as error messages name it. */
  readonly place: string;
  /** Takes the lock of the directory and creates its folders. @throws StorageLockedError */
  lock(folders: readonly string[]): Promise<void>;
  list(folder: string): Promise<readonly string[]>;
  /** Reads a whole file. Returns `null` if the file does not exist. */
  read(path: string): Promise<Buffer | null>;
  /** Creates or replaces a file, and fills it with zeros. Its directory entry is durable only after `rename`. */
  create(path: string, sizeBytes: number): Promise<DataFile>;
  /** Opens an existing file and syncs it, so that whatever an earlier process wrote to it is durable. */
  open(path: string): Promise<DataFile>;
  /** Creates the folders of `to` if they are missing. */
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /**
   * Overwrites the beginning of a small file in the background, without a sync. Only the latest pending call is
   * written.
   */
  note(path: string, bytes: Uint8Array): void;
  /** Closes the files that are still open, as after a failed write, and releases the lock of the directory. */
  unlock(): Promise<void>;
}

const fs = {
  close: promisify(close),
  fdatasync: promisify(fdatasync),
  fsync: promisify(fsync),
  open: promisify(open),
  read: promisify(read),
  readdir: promisify(readdir),
  readFile: promisify(readFile),
  rename: promisify(rename),
  rm: promisify(rm),
  stat: promisify(stat),
  write: promisify(write),
};

/** Only Linux can rely on O_DSYNC. On other systems, such as macOS, the data may stay in the drive's cache. */
const syncsWhileWriting = process.platform === 'linux';
const readAndWrite = constants.O_RDWR | (syncsWhileWriting ? constants.O_DSYNC : 0);

/** New files are filled in small steps, so that writes to the log can run in between. */
const zeros = Buffer.alloc(256 * 1024);
const checkDirectoryEveryMs = 1_000;
export const lockPath = `${databaseFolder}/LOCK`;

/** The archive caches its pages itself. LevelDB maps each open table into memory, and would keep a thousand open. */
const databaseMemory = { cacheSize: 2 * 1024 ** 2, maxOpenFiles: 80 };

interface FileFacts {
  readonly ino: number;
  readonly size: number;
}

class OpenFile implements DataFile {
  readonly #descriptor: number;
  readonly #checkDirectory: () => Promise<void>;
  readonly #underWay = new Set<Promise<unknown>>();
  readonly #onClosed: () => void;
  #closing: Promise<void> | null = null;

  constructor(descriptor: number, checkDirectory: () => Promise<void>, onClosed: () => void) {
    this.#descriptor = descriptor;
    this.#checkDirectory = checkDirectory;
    this.#onClosed = onClosed;
  }

  write(bytes: Uint8Array, offset: number): Promise<void> {
    return this.#use(async () => {
      await this.#checkDirectory();
      for (let done = 0; done < bytes.length;) {
        done += (await fs.write(this.#descriptor, bytes, done, bytes.length - done, offset + done)).bytesWritten;
      }
      if (!syncsWhileWriting) await fs.fdatasync(this.#descriptor);
    });
  }

  read(offset: number, sizeBytes: number): Promise<Buffer> {
    return this.#use(async () => {
      const buffer = Buffer.allocUnsafe(sizeBytes);
      const { bytesRead } = await fs.read(this.#descriptor, buffer, 0, sizeBytes, offset);
      return buffer.subarray(0, bytesRead);
    });
  }

  async #use<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closing) throw new Error('This file is closed.');
    const result = work();
    this.#underWay.add(result);
    try {
      return await result;
    } finally {
      this.#underWay.delete(result);
    }
  }

  /** Waits for running reads and writes first, because the system may reuse the descriptor for another file. */
  close(): Promise<void> {
    this.#closing ??= Promise.allSettled(this.#underWay)
      .then(() => fs.close(this.#descriptor))
      .finally(this.#onClosed);
    return this.#closing;
  }
}

/** Implements `Files` on a real disk. It is the only code that reads and writes a data directory. */
export class DiskFiles implements Files {
  readonly backend = 'disk';
  readonly place: string;
  readonly #onHistoryDeleted: ((reason: string) => void) | undefined;
  #database: Level<string, Buffer> | null = null;
  readonly #tables: VerifiedTables;
  #lockInode: number | null = null;
  readonly #folderInodes = new Map<string, number>();
  /** The files that this process has read or completed, and not removed. The next start needs them. */
  readonly #needed = new Map<string, FileFacts>();
  readonly #openFiles = new Set<OpenFile>();
  #directoryCheckedMs = Number.NEGATIVE_INFINITY;
  readonly #notes = new NoteFile(async (path) => {
    await this.#refuseIfReplaced();
    return fs.open(this.#at(path), constants.O_WRONLY | constants.O_CREAT);
  });

  /** @param onHistoryDeleted is called with the reason when `lock` has deleted the history database */
  constructor(directory: string, onHistoryDeleted?: (reason: string) => void) {
    this.place = directory;
    this.#tables = new VerifiedTables(this.#at(databaseFolder));
    this.#onHistoryDeleted = onHistoryDeleted;
  }

  async lock(folders: readonly string[]): Promise<void> {
    await makeDirectory(this.place);
    this.#database = await this.#openDatabase();
    this.#tables.start();
    this.#lockInode = (await this.#stat(lockPath))?.ino ?? null;
    for (const folder of folders) {
      await makeDirectory(this.#at(folder));
      this.#folderInodes.set(folder, (await fs.stat(this.#at(folder))).ino);
    }
    // An earlier process may have died between a change of a folder and its sync.
    for (const folder of ['', ...folders]) await this.#syncFolder(folder);
  }

  /** The LevelDB database that stores the history. It is open until `unlock`. */
  get database(): Level<string, Buffer> {
    if (!this.#database) throw new Error(`${this.place} is not locked.`);
    return this.#database;
  }

  /**
   * Empties the file `CURRENT`, so that the next `lock` finds the database damaged and replaces it. The database cannot
   * be closed and deleted now, because that would release the directory's lock.
   */
  async discardDatabase(): Promise<void> {
    await (await this.create(`${databaseFolder}/CURRENT`, 0)).close();
  }

  /**
   * Opens the history database, which also locks the whole data directory. Node has no file locks, but LevelDB has one
   * that ends with the process.
   */
  async #openDatabase(isRetry = false): Promise<Level<string, Buffer>> {
    const folder = this.#at(databaseFolder);
    const damagedTable = await this.#tables.findDamaged();
    // The database is only marked as damaged here. Deleting it must wait, because another process may have the lock.
    if (damagedTable) await this.discardDatabase();
    const database = new Level<string, Buffer>(folder, { valueEncoding: 'buffer', ...databaseMemory });
    try {
      await database.open();
      return database;
    } catch (error) {
      const { code, message = '' } = causeOf(error);
      if (code === 'LEVEL_LOCKED') throw lockedError(this.place, error);
      const isDamaged = code === 'LEVEL_CORRUPTION' || /No such file|Input\/output error/.test(message);
      const isDiskFull = /No space left/.test(message);
      if (isRetry || !(isDamaged || isDiskFull)) throw error;
      // The history is deleted, because it is worth less than a running member. The file `LOCK` stays, because another
      // process may be waiting for it.
      for (const entry of await fs.readdir(folder, { withFileTypes: true })) {
        if (entry.name !== 'LOCK' && !entry.isDirectory()) await fs.rm(join(folder, entry.name));
      }
      this.#onHistoryDeleted?.(damagedTable ? `${damagedTable} is damaged` : message);
      return this.#openDatabase(true);
    }
  }

  /** Returns `null` if the file does not exist. */
  async #stat(path: string): Promise<FileFacts | null> {
    try {
      return await fs.stat(this.#at(path));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  /**
   * Lists the needed files that were deleted, truncated or replaced from outside. I/O on an open file does not reveal
   * this.
   */
  async missing(): Promise<readonly string[]> {
    const missing: string[] = [];
    for (const [path, needed] of [...this.#needed]) {
      const found = await this.#stat(path);
      const isIntact = found?.ino === needed.ino && found.size >= needed.size;
      // This process itself may have replaced or removed the file during the `stat`.
      if (!isIntact && this.#needed.get(path) === needed) missing.push(path);
    }
    return missing;
  }

  /**
   * Throws if the directory was deleted, moved or replaced (for example by a restored backup) while this process runs.
   */
  async #refuseIfReplaced(): Promise<void> {
    if (this.#lockInode === null) return;
    const inode = (await this.#stat(lockPath))?.ino ?? null;
    if (inode === this.#lockInode || (inode === null && (await this.#wasCleanedUp()))) return;
    const change = inode === null ? 'it was deleted or moved' : 'another directory was put in its place';
    throw new Error(`${change} while this process was running`);
  }

  /**
   * Whether a cleanup job deleted files, including the lock file, from the original directory. This process then keeps
   * running: no other process can start with the remaining files, and this one may have the only copy of the data.
   */
  async #wasCleanedUp(): Promise<boolean> {
    for (const [folder, inode] of this.#folderInodes) {
      if ((await this.#stat(folder))?.ino === inode) return (await this.missing()).length > 0;
    }
    return false;
  }

  /**
   * Checks at most once a second that the directory is still in place. Writes to an open file succeed even after its
   * deletion.
   */
  readonly #checkDirectory = async () => {
    const nowMs = performance.now();
    if (nowMs - this.#directoryCheckedMs < checkDirectoryEveryMs) return;
    this.#directoryCheckedMs = nowMs;
    await this.#refuseIfReplaced();
  };

  async list(folder: string): Promise<readonly string[]> {
    return (await fs.readdir(this.#at(folder))).sort();
  }

  async read(path: string): Promise<Buffer | null> {
    try {
      this.#needed.set(path, await fs.stat(this.#at(path)));
      return await fs.readFile(this.#at(path));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  async create(path: string, sizeBytes: number): Promise<DataFile> {
    await this.#refuseIfReplaced();
    const descriptor = await fs.open(this.#at(path), readAndWrite | constants.O_CREAT | constants.O_TRUNC);
    const file = this.#track(descriptor);
    try {
      for (let offset = 0; offset < sizeBytes; offset += zeros.length) {
        await file.write(zeros.subarray(0, sizeBytes - offset), offset);
      }
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  async open(path: string): Promise<DataFile> {
    const descriptor = await fs.open(this.#at(path), readAndWrite);
    const file = this.#track(descriptor);
    this.#needed.set(path, await fs.stat(this.#at(path)));
    await fs.fdatasync(descriptor);
    return file;
  }

  #track(descriptor: number): OpenFile {
    const file: OpenFile = new OpenFile(descriptor, this.#checkDirectory, () => this.#openFiles.delete(file));
    this.#openFiles.add(file);
    return file;
  }

  async rename(from: string, to: string): Promise<void> {
    const facts = await fs.stat(this.#at(from));
    for (const path of [from, to]) this.#needed.delete(path);
    if (dirname(from) !== dirname(to)) return this.#moveAway(from, to);
    await fs.rename(this.#at(from), this.#at(to));
    this.#notes.release();
    this.#needed.set(to, facts);
    await this.#syncFolder(dirname(to));
  }

  /** Moves a file to another folder. It is no longer tracked as a file that the next start needs. */
  async #moveAway(from: string, to: string): Promise<void> {
    await this.#refuseIfReplaced();
    await makeDirectory(this.#at(dirname(to)));
    await fs.rename(this.#at(from), this.#at(to));
    this.#notes.release();
    for (let path = to; path !== '.'; path = dirname(path)) await this.#syncFolder(dirname(path));
    await this.#syncFolder(dirname(from));
  }

  async remove(path: string): Promise<void> {
    this.#needed.delete(path);
    // A member must not stop because somebody else has deleted a file that it no longer needs.
    await fs.rm(this.#at(path), { force: true });
    this.#notes.release();
    await this.#syncFolder(dirname(path));
  }

  note(path: string, bytes: Uint8Array): void {
    this.#needed.delete(path);
    this.#notes.note(path, bytes);
  }

  async unlock(): Promise<void> {
    await this.#tables.stop();
    await this.#notes.close();
    await Promise.allSettled([...this.#openFiles].map((file) => file.close()));
    await this.#database?.close();
    this.#database = null;
  }

  #at(path: string): string {
    return join(this.place, path);
  }

  async #syncFolder(folder: string): Promise<void> {
    // Windows cannot sync a directory.
    if (process.platform === 'win32') return;
    const descriptor = await fs.open(this.#at(folder), constants.O_RDONLY);
    try {
      await fs.fsync(descriptor);
    } finally {
      await fs.close(descriptor);
    }
  }
}

const causeOf = (error: unknown) => (error as { cause?: { code?: string; message?: string } }).cause ?? {};

function lockedError(directory: string, cause: unknown): StorageLockedError {
  return new StorageLockedError(
    `Another process uses the data directory ${directory}. Give each member a directory of its own, or end the other process first.`,
    { cause },
  );
}

/**
 * @param folder contains the lock file, or a link to it. LevelDB writes a new file `LOG` there.
 * @throws StorageLockedError if another process uses the data directory
 */
export async function refuseIfLocked(directory: string, folder = join(directory, databaseFolder)): Promise<void> {
  // These options make `open` fail in any case, but LevelDB tries its lock first, so the error shows if it is held.
  const probe = new Level(folder, { createIfMissing: false, errorIfExists: true });
  try {
    await probe.open();
  } catch (error) {
    if (causeOf(error).code === 'LEVEL_LOCKED') throw lockedError(directory, error);
  } finally {
    await probe.close();
  }
}
