import { closeSync, fstatSync, lstatSync, openSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { reasonsOf } from '../../consensus/storage/failures.ts';
import { dataFolders } from '../../consensus/storage/folders.ts';
import { makeDirectory } from '../../consensus/storage/make-directory.ts';
import {
  become,
  belongsTo,
  existingPartOf,
  isOtherUser,
  locateOnly,
  othersCanWrite,
  ownersAlong,
  targetProblem,
  traceRoute,
} from './owner-rights.ts';
import { pastLinksOfRoot } from './root-links.ts';

type Write<T> = (path: string) => Promise<T> | T;

/**
 * Calls `write` with a path to the existing file or directory `target`. On Linux, no other user can redirect that path.
 * @throws Error if this process is root's, and a user who can choose the target does not own it
 */
export async function writingInto<T>(target: string, write: Write<T>): Promise<T> {
  if (process.geteuid?.() !== 0) return write(target);
  const { owners, isShared, place } = traceRoute(target);
  const choosers = new Map([...owners].filter(([uid]) => isOtherUser(uid)));
  if (choosers.size === 0 && !isShared) return write(target);
  const problem = targetProblem(target, place, choosers);
  if (problem !== null) throw new Error(problem);
  const descriptor = openSync(target, locateOnly);
  const pinned = process.platform === 'linux' ? `/proc/self/fd/${descriptor}` : place;
  try {
    const [found, checked] = [fstatSync(descriptor), lstatSync(place)];
    const opened = process.platform === 'linux' ? readlinkSync(pinned) : place;
    const refusal = `root does not write into ${target}, because`;
    if (opened !== place || found.dev !== checked.dev || found.ino !== checked.ino)
      throw new Error(`${refusal} it no longer leads to ${place}. Check the links in this path`);
    if (found.isFile() && ![...choosers.keys()].every((uid) => belongsTo(uid, found, place)))
      throw new Error(`${refusal} another user may have made this hard link. Choose another name`);
    return await write(pinned);
  } catch (error) {
    for (let each = error; each instanceof Error; each = each.cause)
      if (each.message.includes(pinned))
        each.message = each.message.replaceAll(pinned, () => target.replace(/\/$/, ''));
    throw error;
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Applies `writingInto` to the directory of `file`. Root keeps its rights, so that the directory's owner cannot read a
 * new backup or secret. `write` must therefore follow no link at its path: it may create exclusively, rename and delete.
 */
export function creatingFile<T>(file: string, write: Write<T>): Promise<T> {
  const directory = `${dirname(file)}/`;
  const name = file.slice(file.lastIndexOf(basename(file)));
  return writingInto(pastLinksOfRoot(directory), (pinned) =>
    write(pinned === directory ? file : `${pinned.replace(/\/$/, '')}/${name}`),
  );
}

/**
 * Applies `writingInto` to a data directory, which may be missing. If root writes into another user's directory, the whole
 * process has only that user's rights meanwhile, so no link in the directory leads any further.
 */
export async function writingAsOwner<T>(directory: string, write: Write<T>): Promise<T> {
  if (process.geteuid?.() !== 0) return write(directory);
  const existing = existingPartOf(directory);
  const missing = relative(existing, directory);
  return writingInto(existing, async (pinned) => {
    const found = statSync(pinned);
    const inside = missing || !found.isDirectory() ? [] : ownersOfFoldersIn(pinned);
    const writer = [found.uid, ...inside].find(isOtherUser);
    const path = pinned === existing ? directory : join(pinned, missing);
    if (writer !== undefined) return writingAs(writer, directory, async () => write(path));
    if (!missing || !othersCanWrite(found)) return write(path);
    // In a directory such as /tmp, another user can take the missing name first, so it is checked once it exists.
    await makeDirectory(join(pinned, missing.replace(/\/.*/s, '')));
    return writingAsOwner(directory, write);
  });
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
