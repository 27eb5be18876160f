import { existsSync } from 'node:fs';
import { mkdtemp, open, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { type DataFile, DiskFiles, type Files, lockPath, refuseIfLocked } from './files.ts';

/**
 * The data directory of a stopped member, for a command that only reads it. The repairs of a start are skipped: the disk can be
 * read-only or full, and the member could not open the files of another user.
 */
export class ReadOnlyFiles implements Files {
  readonly backend = 'disk';
  readonly place: string;
  readonly #disk: DiskFiles;

  constructor(directory: string) {
    this.place = directory;
    this.#disk = new DiskFiles(directory);
  }

  async lock(): Promise<void> {
    const lock = resolve(this.place, lockPath);
    // The check would create a missing lock file.
    if (!existsSync(lock)) return;
    // The check writes beside the lock file, so it uses a link. Without a temporary folder, it is still needed.
    let folder: string | undefined;
    try {
      folder = await mkdtemp(join(tmpdir(), 'manifest-'));
      await symlink(lock, join(folder, basename(lock)));
    } catch {
      return await refuseIfLocked(this.place);
    }
    await refuseIfLocked(this.place, folder).finally(() => rm(folder, { recursive: true }));
  }

  /** A copy of a directory can lack empty folders. */
  async list(folder: string): Promise<readonly string[]> {
    return existsSync(join(this.place, folder)) ? this.#disk.list(folder) : [];
  }

  read(path: string): Promise<Buffer | null> {
    return this.#disk.read(path);
  }

  async open(path: string): Promise<DataFile> {
    const handle = await open(join(this.place, path), 'r');
    return {
      read: async (offset, sizeBytes) => {
        const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(sizeBytes), 0, sizeBytes, offset);
        return buffer.subarray(0, bytesRead);
      },
      write: async () => {},
      close: () => handle.close(),
    };
  }

  async create(): Promise<DataFile> {
    throw new Error(`${this.place} is open only for reading.`);
  }

  async rename(): Promise<void> {}

  async remove(): Promise<void> {}

  note(): void {}

  async unlock(): Promise<void> {}
}
