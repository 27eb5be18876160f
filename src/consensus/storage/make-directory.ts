import { statSync } from 'node:fs';
import { mkdir, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { syncDirectory } from '../../shared/base/runtime/sync-directory.ts';

/** The umask of processes that write data. It keeps other users from reading new directories and files. */
export const privateUmask = 0o077;

/** A directory could not be created or accessed. */
export class DirectoryError extends Error {
  override readonly name = 'DirectoryError';
  /**
   * The parent folder that this user may not access, if that is the cause. The directory itself may exist and have
   * data.
   */
  readonly closedFolder: string | null;

  constructor(message: string, cause: unknown, closedFolder: string | null = null) {
    super(message, { cause });
    this.closedFolder = closedFolder;
  }
}

/**
 * Creates a directory and its missing parents. Node's recursive `mkdir` loops forever where the system reports ENOENT
 * although the parent exists, as in `/proc`. This function is asynchronous because a network disk can hang.
 * @throws DirectoryError
 */
export async function makeDirectory(path: string): Promise<void> {
  const absolute = resolve(path);
  try {
    await make(absolute);
  } catch (error) {
    const { code, syscall, message } = error as NodeJS.ErrnoException;
    if (code === 'EACCES' && syscall === 'stat') {
      const folder = await closedFolderAbove(absolute);
      throw new DirectoryError(
        `the directory ${path} cannot be opened: no permission to access ${folder}`,
        error,
        folder,
      );
    }
    throw new DirectoryError(`the directory ${path} cannot be made: ${message}`, error);
  }
}

/**
 * Finds the parent folder that denies access, which EACCES does not name. It is the nearest parent that `stat` can see.
 */
async function closedFolderAbove(path: string): Promise<string> {
  const folder = dirname(path);
  try {
    await stat(folder);
    return folder;
  } catch {
    return closedFolderAbove(folder);
  }
}

/**
 * Whether a directory of this user is accessible to other users. The mode is not changed: the directory may hold other
 * data.
 */
export function isOpenToOthers(path: string): boolean {
  const { uid, mode } = statSync(path);
  return uid === process.getuid?.() && (mode & privateUmask) !== 0;
}

async function make(path: string): Promise<void> {
  if (await isDirectory(path)) return;
  if (dirname(path) !== path) await make(dirname(path));
  try {
    await mkdir(path);
  } catch (error) {
    // The error is harmless if another process has just created the directory.
    if (!(await isDirectory(path))) throw error;
  }
  // Otherwise a power failure could remove the new directory, with all the synced files in it.
  await syncDirectory(dirname(path));
}

async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
}
