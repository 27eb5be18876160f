import { statSync } from 'node:fs';
import { mkdir, open, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';

/** For processes that write data: other users of the machine can read neither new directories nor new files. */
export const privateUmask = 0o077;

/** A directory could not be made, or reached. */
export class DirectoryError extends Error {
  override readonly name = 'DirectoryError';
  /** The folder above it that this user may not access. The directory may exist, with data. */
  readonly closedFolder: string | null;

  constructor(message: string, cause: unknown, closedFolder: string | null = null) {
    super(message, { cause });
    this.closedFolder = closedFolder;
  }
}

/**
 * Makes a directory, and those above it, where they are not there yet. Node's own recursive `mkdir` never ends where the
 * system says of a directory that is there that it is not, as in `/proc`. Asynchronous, because a network disk can hang.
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

/** The system does not say which one it is. It is the first one that can be seen from outside. */
async function closedFolderAbove(path: string): Promise<string> {
  const folder = dirname(path);
  try {
    await stat(folder);
    return folder;
  } catch {
    return closedFolderAbove(folder);
  }
}

/** Whether other users can open a directory of this user. Its mode is left as it is: it may hold other data, too. */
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
    // Another process was faster.
    if (!(await isDirectory(path))) throw error;
  }
  await syncParent(path);
}

/** Otherwise a power failure can remove the new directory, with all that was synced in it. */
async function syncParent(path: string): Promise<void> {
  // Windows has no call for it.
  if (process.platform === 'win32') return;
  const parent = await open(dirname(path), 'r').catch((error: NodeJS.ErrnoException) => {
    // A user can be allowed to write to a folder, but not to read it.
    if (error.code !== 'EACCES') throw error;
  });
  await parent?.sync().finally(() => parent.close());
}

async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
}
