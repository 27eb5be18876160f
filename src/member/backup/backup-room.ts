import { stat } from 'node:fs/promises';
import { freeBytesIn } from '../../consensus/storage/free-space.ts';
import { BackupError, readBackup } from './backup-files.ts';

/**
 * Old backups are deleted while less than this many reserves are free. With only one, the usual growth of the log would
 * make the disk almost full, and the history would be deleted in favour of old backups.
 */
const wantedReserves = 2;

export interface DataDisk {
  holds(folder: string): Promise<boolean>;
  freeBytes(): Promise<number>;
  reserveBytes(): number;
}

export function dataDiskOf(dataDir: string, reserveBytes: () => number): DataDisk {
  return {
    async holds(folder) {
      // If the data directory was deleted, a backup is the only way to save the data.
      const data = await stat(dataDir).catch(() => null);
      return data?.dev === (await stat(folder)).dev;
    },
    freeBytes: () => freeBytesIn(dataDir),
    reserveBytes,
  };
}

export class NoRoomError extends Error {
  /** The backup has at least this size. */
  readonly minBytes: number;

  constructor(minBytes: number, reserveBytes: number) {
    super(
      `The backup would leave less than the reserve of ${Math.ceil(reserveBytes / 1024 ** 2)} MiB free on the disk of the data directory. Free some space, or move --backup-dir to another disk.`,
    );
    this.minBytes = minBytes;
  }
}

/** Keeps the backups on the data disk out of its reserve, during one check of the schedule. */
export class BackupRoom {
  readonly #disk: DataDisk;
  readonly #files: readonly string[];
  readonly #remove: (file: string) => Promise<void>;
  #dispensable: string[] | undefined;

  /** @param files the paths of the member's backups, the oldest first */
  constructor(disk: DataDisk, files: readonly string[], remove: (file: string) => Promise<void>) {
    this.#disk = disk;
    this.#files = files;
    this.#remove = remove;
  }

  /** Deletes old backups if space is short. @returns whether writing `bytes` leaves the reserve free */
  async make(bytes: number): Promise<boolean> {
    for (;;) {
      const [leftBytes, reserveBytes] = [(await this.#disk.freeBytes()) - bytes, this.#disk.reserveBytes()];
      if (leftBytes >= wantedReserves * reserveBytes) return true;
      this.#dispensable ??= await withoutLastGood(this.#files);
      const oldest = this.#dispensable.shift();
      if (oldest === undefined) return leftBytes >= reserveBytes;
      await this.#remove(oldest);
    }
  }

  /** @throws NoRoomError unless `bytes` more of a backup fit */
  async demand(bytes: number, writtenBytes = 0): Promise<void> {
    if (!(await this.make(bytes))) throw new NoRoomError(writtenBytes + bytes, this.#disk.reserveBytes());
  }

  /** Makes room for each part before it is written, because the size of a backup is known only at its end. */
  async *fitting(parts: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    let writtenBytes = 0;
    for await (const part of parts) {
      await this.demand(part.length, writtenBytes);
      yield part;
      writtenBytes += part.length;
    }
  }
}

/** Omits the newest intact backup. If no backup can be verified, any of them may be the last good one, so all stay. */
export async function withoutLastGood(files: readonly string[]): Promise<string[]> {
  if (files.length < 2) return [];
  for (const file of [...files].reverse()) {
    try {
      await readBackup(file);
      return files.filter((other) => other !== file);
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
    }
  }
  return [];
}
