import { closeSync, fstatSync, lstatSync, openSync, realpathSync } from 'node:fs';
import { join, relative } from 'node:path';
import { reasonsOf } from '../storage/failures.ts';
import {
  become,
  choosersOf,
  dataFolders,
  existingPartOf,
  isOtherUser,
  locateOnly,
  ownersAlong,
  targetProblem,
} from './owner-rights.ts';

/**
 * Calls `write` with a path to `directory`. If root writes into another user's directory, the whole process has only that
 * user's rights meanwhile, so no link in the directory leads any further. On Linux, nobody can redirect the path either.
 */
export async function writingAsOwner<T>(directory: string, write: (path: string) => Promise<T> | T): Promise<T> {
  if (process.geteuid?.() !== 0) return write(directory);
  const existing = existingPartOf(directory);
  const descriptor = openSync(existing, locateOnly);
  const pinned = process.platform === 'linux' ? `/proc/self/fd/${descriptor}` : realpathSync(existing);
  try {
    const choosers = choosersOf(existing, undefined);
    const problem = targetProblem(directory, realpathSync(pinned), choosers);
    if (problem !== null) throw new Error(problem);
    const missing = relative(existing, directory);
    const found = fstatSync(descriptor);
    const inside = missing || !found.isDirectory() ? [] : ownersOfFoldersIn(pinned);
    const writer = [found.uid, ...inside].find(isOtherUser);
    if (writer === undefined && choosers.size === 0) return await write(directory);
    const work = async () => write(join(pinned, missing));
    return await (writer === undefined ? work() : writingAs(writer, directory, work));
  } catch (error) {
    for (let each = error; each instanceof Error; each = each.cause)
      each.message = each.message.replaceAll(pinned, () => existing);
    throw error;
  } finally {
    closeSync(descriptor);
  }
}

async function writingAs<T>(uid: number, directory: string, write: () => Promise<T>): Promise<T> {
  let becomeRoot: (() => void) | undefined;
  try {
    becomeRoot = become(uid);
    return await write();
  } catch (error) {
    const reasons = reasonsOf((error as Error).cause ?? error);
    if (becomeRoot && !/EACCES|permission denied/i.test(reasons)) throw error;
    const remedy = becomeRoot ? 'Empty the directory, and run this command again' : 'Run this command as that user';
    throw new Error(
      `root writes into ${directory} only with the rights of the user ${uid}, who can put links there, and that failed (${reasons}). ${remedy}`,
    );
  } finally {
    becomeRoot?.();
  }
}

/** Returns the owners of the folders that a restore uses, and of the links that lead to them. */
function ownersOfFoldersIn(directory: string): number[] {
  const real = realpathSync(directory);
  return dataFolders.flatMap((name) => {
    const found = lstatSync(join(directory, name), { throwIfNoEntry: false });
    if (!found) return [];
    return found.isSymbolicLink() && !isOtherUser(found.uid) ? [...ownersAlong(join(real, name)).keys()] : found.uid;
  });
}
