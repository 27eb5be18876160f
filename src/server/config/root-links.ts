/**
 * An administrator can link a backup disk into the directory of a service's user. That user can remove or rename such a
 * link, but cannot make one that belongs to root. So root itself has chosen where the link leads.
 */

import { closeSync, lstatSync, openSync, readlinkSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { locateOnly, maxLinks } from './owner-rights.ts';

/** The times of files move in ticks, so a second change of a link that is younger than this could go unnoticed. */
const tickMs = 20;

/** Replaces the links at the beginning of a path by their targets, up to the first link that root has not made. */
export function pastLinksOfRoot(path: string, followed = 0): string {
  if (process.platform !== 'linux' || process.geteuid?.() !== 0 || followed === maxLinks) return path;
  const names = path.split('/');
  let reached = isAbsolute(path) ? '/' : process.cwd();
  for (const [at, name] of names.entries()) {
    if (lstatSync(join(reached, name), { throwIfNoEntry: false })?.isSymbolicLink()) {
      const target = targetOfRoot(reached, name);
      return target === null ? path : pastLinksOfRoot([target, ...names.slice(at + 1)].join('/'), followed + 1);
    }
    reached = join(reached, name);
  }
  return path;
}

function targetOfRoot(directory: string, name: string): string | null {
  // The links of a process, such as those of its open files, do not always lead where their text says.
  if (directory.startsWith('/proc/')) return null;
  const descriptor = openSync(directory, locateOnly);
  try {
    const pinned = `/proc/self/fd/${descriptor}`;
    const link = `${pinned}/${name}`;
    const settledMs = Date.now() - tickMs;
    const [before, target, after] = [lstatSync(link), readlinkSync(link), lstatSync(link)];
    const isUnchanged = before.ino === after.ino && after.ctimeMs < settledMs && readlinkSync(pinned) === directory;
    // A relative link leads elsewhere if the user moves it.
    return isUnchanged && before.uid === 0 && isAbsolute(target) ? target : null;
  } finally {
    closeSync(descriptor);
  }
}
