/*
 * These functions make the new entries of a directory durable, as far as its file system can. The log of Raft must not use
 * them: it has to fail where it cannot be durable.
 */

import { closeSync, fsyncSync, openSync } from 'node:fs';
import { open } from 'node:fs/promises';

/**
 * Windows, and some network shares and shared folders, cannot sync a directory. A user can also be allowed to write to a
 * directory, but not to open it.
 */
const impossibleCodes = ['EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF', 'EISDIR', 'EPERM', 'EACCES'];

function throwIfFailure(error: unknown): void {
  if (!impossibleCodes.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
}

export function syncDirectory(path: string): Promise<void> {
  return open(path, 'r')
    .then((directory) => directory.sync().finally(() => directory.close()))
    .catch(throwIfFailure);
}

export function syncDirectoryNow(path: string): void {
  let directory: number | undefined;
  try {
    directory = openSync(path, 'r');
    fsyncSync(directory);
  } catch (error) {
    throwIfFailure(error);
  } finally {
    if (directory !== undefined) closeSync(directory);
  }
}
