import { lstatSync, readlinkSync, statSync } from 'node:fs';
import { userInfo } from 'node:os';
import { dirname, resolve } from 'node:path';

/**
 * Reads a secret that a member's configuration names. Commands send such secrets to the member. So if another user can
 * change the configuration or replace the secret with a link, root reads with only the rights of that user.
 */
export function readWithOwnerRights<T>(config: string, file: string, read: () => T): T {
  if (process.geteuid?.() !== 0) return read();
  const target = lstatSync(config).isSymbolicLink() ? resolve(dirname(config), readlinkSync(config)) : config;
  const paths = [dirname(config), dirname(target), target, dirname(file)];
  const uid = paths.map((path) => statSync(path, { throwIfNoEntry: false })?.uid).find(Boolean);
  return uid ? asUser(uid, read) : read();
}

type UnixProcess = Required<NodeJS.Process> & { initgroups(user: number, group: number): void };
const unix = process as UnixProcess;
const noGroup = 65_534;

function asUser<T>(uid: number, action: () => T): T {
  const [ownGroup, ownGroups, group] = [unix.getegid(), unix.getgroups(), groupOf(uid)];
  try {
    if (group === null) unix.setgroups([]);
    else unix.initgroups(uid, group);
    unix.setegid(group ?? noGroup);
    unix.seteuid(uid);
    return action();
  } finally {
    unix.seteuid(0);
    unix.setegid(ownGroup);
    unix.setgroups(ownGroups);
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
