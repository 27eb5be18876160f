/**
 * Commands send a member's secrets to the member, and copy them into its data directory. So another user must not be
 * able to point root's command at a file that is closed to that user, either with a configuration or with a link.
 */

import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  openSync,
  readlinkSync,
  realpathSync,
  type Stats,
  statSync,
} from 'node:fs';
import { userInfo } from 'node:os';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { dataFolders } from '../../consensus/storage/folders.ts';
import type { ReadGuard } from '../../consensus/storage/guarded-file.ts';

export interface FileUse {
  /** The configuration file that names the file or its directory. */
  readonly namedIn?: string | undefined;
  /** A member that is run as root does all that its configuration says as root, so the rule could not protect it. */
  readonly isServing?: boolean | undefined;
  /** Whether root has already given this user control of the secret at `path`. */
  readonly isEntrusted?: ((uid: number, path: string) => boolean) | undefined;
}

/** `O_PATH` makes Linux only locate a file, so opening a device has no effect. */
export const locateOnly = process.platform === 'linux' ? 0o10000000 : constants.O_NONBLOCK;

export const maxLinks = 40;
const stickyBit = 0o1000;

/**
 * Calls `read` with a path to `file` that nobody can redirect after the check.
 * @throws Error if this process is root's, and a user who can choose the file has no right to it
 */
export function withOwnerRights<T>(given: string, use: FileUse, read: (path: string) => T): T {
  const { namedIn, isServing, isEntrusted } = use;
  if (process.geteuid?.() !== 0 || isServing) return read(given);
  const file = absolute(given);
  const owners = choosersOf(file, namedIn);
  const users = [...owners.keys()];
  if (users.length === 0) return read(file);
  const descriptor = openSync(file, locateOnly);
  try {
    const [found, pinned] = [fstatSync(descriptor), `/dev/fd/${descriptor}`];
    const place = process.platform === 'linux' ? readlinkSync(pinned) : realpathSync(file);
    // Except on Linux, all readers of `pinned` share one position in the file.
    const probed = process.platform === 'linux' ? pinned : place;
    const hasRight = (uid: number): boolean =>
      belongsTo(uid, found, place) ||
      canRead(uid, found, place) ||
      (found.isFile() && isEntrusted?.(uid, probed) === true);
    const refused = users.find((uid) => !hasRight(uid));
    if (refused === undefined) return read(pinned);
    const remedy = choosersOf(place, undefined).has(refused)
      ? 'use a copy of it, because that user may have made this hard link'
      : 'give its real path on the command line, or use a configuration and directories that only root owns';
    throw new Error(
      `EACCES: root does not read ${place}, because the user ${refused} can choose this file as the owner of ${owners.get(refused)}, but may not read it. ` +
        `If it is the right file, ${remedy}`,
    );
  } finally {
    closeSync(descriptor);
  }
}

/** Applies `withOwnerRights` to a backup, and to each file of a data directory. */
export const ownerGuard: ReadGuard = {
  isForeign: (path) => process.geteuid?.() === 0 && choosersOf(path, undefined).size > 0,
  open: (path) => withOwnerRights(path, {}, (pinned) => openSync(pinned, 'r')),
};

/** Returns why root must not restore into this directory, or `null` if every user who can choose it also owns it. */
export function foreignTargetProblem(directory: string, namedIn: string | undefined): string | null {
  if (process.geteuid?.() !== 0) return null;
  const existing = existingPartOf(directory);
  const problem = targetProblem(directory, realpathSync(existing), choosersOf(existing, namedIn));
  return problem && `${problem} with --data-dir`;
}

export function existingPartOf(directory: string): string {
  // The program joins names to the directory, which removes each `..` before the kernel follows any link.
  let existing = resolve(directory);
  while (!existsSync(existing)) existing = dirname(existing);
  return existing;
}

export function targetProblem(target: string, place: string, choosers: ReadonlyMap<number, string>): string | null {
  const owners = ownersAlong(place);
  for (const [uid, path] of choosers) {
    if (owners.has(uid)) continue;
    return (
      `root does not write into ${target}, because the user ${uid} can choose this place as the owner of ${path}, but does not own it. ` +
      'If it is the right place, give its real path'
    );
  }
  return null;
}

/** Returns the users who can change where a path leads, other than root and the caller of `sudo`. */
function choosersOf(path: string, namedIn: string | undefined): ReadonlyMap<number, string> {
  const paths = namedIn ? [namedIn, path] : [path];
  const owners = paths.flatMap((each) => [...makersOfHardLink(each), ...ownersAlong(each)]);
  return new Map(owners.filter(([uid]) => isOtherUser(uid)));
}

export function isOtherUser(uid: number): boolean {
  return uid !== 0 && uid !== Number(process.env.SUDO_UID);
}

/** A hard link has no owner of its own. If root has moved it along with a member's data, the user of that data may have made it. */
function makersOfHardLink(path: string): (readonly [number, string])[] {
  const found = statSync(path, { throwIfNoEntry: false });
  if (!found?.isFile() || found.nlink < 2) return [];
  const directory = dirname(realpathSync.native(path));
  const data = dataFolders.map((name) => join(directory, name)).filter(existsSync);
  return data.map((each) => [lstatSync(each).uid, each]);
}

/** Resolves only leading dots, since the working directory has no links. The directories that they leave choose nothing. */
function absolute(path: string): string {
  return isAbsolute(path) ? path : path.replace(/^(\.\.?\/+)*/, (dots) => join(resolve(dots), '/'));
}

interface Route {
  /** Each owner on the way, with its first directory, link or file. */
  readonly owners: ReadonlyMap<number, string>;
  /** Whether the mode of a directory on the way lets other users replace root's entries. */
  readonly isShared: boolean;
  /** The end of the route, as a path without links. */
  readonly place: string;
}

export function ownersAlong(path: string): ReadonlyMap<number, string> {
  return traceRoute(path).owners;
}

export function othersCanWrite({ mode }: Stats): boolean {
  return (mode & (constants.S_IWGRP | constants.S_IWOTH)) !== 0;
}

/** Follows a path as the kernel does. */
export function traceRoute(path: string): Route {
  const names = absolute(path).split('/');
  const owners = new Map<number, string>();
  let [reached, links, isShared] = ['/', 0, false];
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const next = join(reached, name);
    const found = lstatSync(next);
    if (!owners.has(found.uid)) owners.set(found.uid, next);
    isShared ||= found.isDirectory() && othersCanWrite(found) && (found.mode & stickyBit) === 0;
    // A descriptor of this process, such as a pipe, is open already, and may have no path.
    if (!found.isSymbolicLink() || /^\/proc\/\d+\/fd$/.test(reached)) {
      reached = next;
      continue;
    }
    if (++links > maxLinks) throw new Error(`ELOOP: too many symbolic links in '${path}'`);
    const target = readlinkSync(next);
    names.unshift(...target.split('/'));
    if (isAbsolute(target)) reached = '/';
  }
  return { owners, isShared, place: reached };
}

/**
 * A recovery has the user's files in a directory of root, and then root's files in a directory of the user. A hard link
 * does not count, because the user may have made it.
 */
export function belongsTo(uid: number, found: Stats, place: string): boolean {
  // A hard link that the user deletes after it was opened leaves a count of 1, too.
  const isOnlyName = found.nlink === 1 && !place.endsWith(' (deleted)');
  return found.uid === uid || (found.isFile() && isOnlyName && ownersAlong(dirname(place)).has(uid));
}

function canRead(uid: number, found: Stats, place: string): boolean {
  try {
    const descriptor = asUser(uid, () => openSync(place, constants.O_NONBLOCK));
    const { dev, ino } = fstatSync(descriptor);
    closeSync(descriptor);
    return dev === found.dev && ino === found.ino;
  } catch (error) {
    // Root cannot become another user without capabilities, as in a container with `cap_drop: ALL`.
    return (
      (error as NodeJS.ErrnoException).syscall !== 'open' &&
      (found.mode & constants.S_IROTH) !== 0 &&
      canAllEnter(dirname(place))
    );
  }
}

function canAllEnter(directory: string): boolean {
  return (
    (lstatSync(directory).mode & constants.S_IXOTH) !== 0 && (directory === '/' || canAllEnter(dirname(directory)))
  );
}

type UnixProcess = Required<NodeJS.Process> & { initgroups(user: number, group: number): void };
const unix = process as UnixProcess;
const noGroup = 65_534;

function asUser<T>(uid: number, action: () => T): T {
  const becomeRoot = become(uid);
  try {
    return action();
  } finally {
    becomeRoot();
  }
}

/** Gives this process the rights of a user, and returns the function that undoes that. */
export function become(uid: number): () => void {
  const [ownGroup, ownGroups, group] = [unix.getegid(), unix.getgroups(), groupOf(uid)];
  const becomeRoot = (): void => {
    unix.seteuid(0);
    unix.setegid(ownGroup);
    unix.setgroups(ownGroups);
  };
  try {
    if (group === null) unix.setgroups([]);
    else unix.initgroups(uid, group);
    unix.setegid(group ?? noGroup);
    unix.seteuid(uid);
    return becomeRoot;
  } catch (error) {
    becomeRoot();
    throw error;
  }
}

/** Returns `null` for a user without an account. Node.js can look up only the effective user. */
function groupOf(uid: number): number | null {
  unix.seteuid(uid);
  try {
    return userInfo().gid;
  } catch {
    return null;
  } finally {
    unix.seteuid(0);
  }
}
