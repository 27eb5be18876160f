import { close, open, read, readFile } from 'node:fs';
import { promisify } from 'node:util';
import type { DataFile } from './files.ts';

/** Decides which files a process may read if another user can put links in their place. */
export interface ReadGuard {
  /** Whether another user can change where this existing path leads. */
  isForeign(path: string): boolean;
  /** Returns a descriptor for reading. @throws Error if the file that was really opened must not be read */
  open(path: string): number;
}

export interface GuardedFile extends Pick<DataFile, 'read' | 'close'> {
  readAll(): Promise<Buffer>;
}

export async function openGuarded(path: string, guard?: ReadGuard): Promise<GuardedFile> {
  const descriptor = guard ? guard.open(path) : await promisify(open)(path, 'r');
  let closing: Promise<void> | undefined;
  return {
    async read(offset, sizeBytes) {
      const buffer = Buffer.allocUnsafe(sizeBytes);
      const { bytesRead } = await promisify(read)(descriptor, buffer, 0, sizeBytes, offset);
      return buffer.subarray(0, bytesRead);
    },
    readAll: () => promisify(readFile)(descriptor),
    close: () => (closing ??= promisify(close)(descriptor)),
  };
}
