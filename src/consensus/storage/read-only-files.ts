import { closeSync, existsSync } from 'node:fs';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { type DataFile, DiskFiles, type Files, lockPath, refuseIfLocked } from './files.ts';
import { openGuarded, type ReadGuard } from './guarded-file.ts';

/**
 * Gives read access to the data directory of a stopped member. The repairs that a normal start makes are skipped: the
 * disk may be read-only or full, and files written by another user would be unreadable for the member.
 */
export class ReadOnlyFiles implements Files {
  readonly backend = 'disk';
  readonly place: string;
  readonly #disk: DiskFiles;
  readonly #guard: ReadGuard | undefined;

  constructor(directory: string, guard?: ReadGuard) {
    this.#guard = guard;
    this.place = directory;
    this.#disk = new DiskFiles(directory);
  }

  async lock(): Promise<void> {
    const lock = resolve(this.place, lockPath);
    // Without a lock file there is no lock to test, and `refuseIfLocked` would create the file.
    if (!existsSync(lock)) return;
    if (!this.#guard?.isForeign(lock)) return this.#testLock(lock, true);
    // LevelDB would create the file to which a new link leads, so it gets the file that is open already.
    const descriptor = this.#guard.open(lock);
    const pinned = process.platform === 'linux' ? `/proc/self/fd/${descriptor}` : lock;
    await this.#testLock(pinned, false).finally(() => closeSync(descriptor));
  }

  /** `refuseIfLocked` writes next to the lock file, so it gets a link in a temporary folder if that is possible. */
  async #testLock(lock: string, mayTestInPlace: boolean): Promise<void> {
    let folder: string | undefined;
    try {
      folder = await mkdtemp(join(tmpdir(), 'manifest-'));
      await symlink(lock, join(folder, basename(lockPath)));
    } catch (cause) {
      if (!mayTestInPlace) throw new Error('set TMPDIR to a directory in which this command can write', { cause });
      return await refuseIfLocked(this.place);
    }
    await refuseIfLocked(this.place, folder).finally(() => rm(folder, { recursive: true }));
  }

  /** A missing folder counts as empty, because a copy of a directory can lack empty folders. */
  async list(folder: string): Promise<readonly string[]> {
    return existsSync(join(this.place, folder)) ? this.#disk.list(folder) : [];
  }

  async read(path: string): Promise<Buffer | null> {
    try {
      const file = await openGuarded(join(this.place, path), this.#guard);
      return await file.readAll().finally(file.close);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  async open(path: string): Promise<DataFile> {
    return { ...(await openGuarded(join(this.place, path), this.#guard)), write: async () => {} };
  }

  async create(): Promise<DataFile> {
    throw new Error(`${this.place} is open only for reading.`);
  }

  async rename(): Promise<void> {}

  async remove(): Promise<void> {}

  note(): void {}

  async unlock(): Promise<void> {}
}
