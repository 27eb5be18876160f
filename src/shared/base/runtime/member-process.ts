/** This file gives a member's process the memory setting that takes effect only when a process starts. */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { nodeOptions } from './process-heap.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** Node.js has this function from version 22.15 on. */
type Execve = (file: string, commandLine: readonly string[], environment: Environment) => never;

/** A second start would disconnect a debugger, run a preloaded module twice, or lack the permission. */
const optionsForOneStart = /(^|\s)(-r\s|--(inspect|require|import|(experimental-)?(loader|permission)))/;

/** Returns the variables that a member needs in addition to the user's own settings. */
export function memberSettings(): Environment {
  const { MALLOC_ARENA_MAX, GLIBC_TUNABLES } = process.env;
  const hasArenaLimit = MALLOC_ARENA_MAX !== undefined || GLIBC_TUNABLES?.includes('arena_max');
  // By default, glibc gives each thread its own arena, and one arena cannot use the free memory of another.
  return hasArenaLimit ? {} : { MALLOC_ARENA_MAX: '2' };
}

/**
 * Starts Node.js again in this process with `memberSettings`. The process keeps its id, its parent and its standard
 * streams. The function returns if no setting is missing, or if a second start is impossible or would lose something.
 */
export function restartWithMemberSettings(): void {
  const { execve } = process as { execve?: Execve };
  const variables = memberSettings();
  if (Object.keys(variables).length === 0) return;
  if (!execve || optionsForOneStart.test(nodeOptions) || mayLoseFiles()) return;
  const commandLine = [process.argv0, ...process.execArgv, ...process.argv.slice(1)];
  execve(process.execPath, commandLine, { ...process.env, ...variables });
}

/** A second start would close inherited files, such as the lock of `flock` or the channel to a process manager. */
function mayLoseFiles(): boolean {
  let targets: string[];
  try {
    targets = readdirSync('/proc/self/fd')
      .filter((descriptor) => Number(descriptor) > 2)
      .flatMap(targetIfClosedByStart);
  } catch {
    // Only Linux lists the files there.
    return true;
  }
  // The event loops of Node.js have anonymous files, a spare descriptor, and both ends of some pipes.
  const isOfNode = (target: string): boolean =>
    target.startsWith('anon_inode:') ||
    target === '/dev/null' ||
    (target.startsWith('pipe:') && targets.indexOf(target) !== targets.lastIndexOf(target));
  return !targets.every(isOfNode);
}

/** This is the flag O_CLOEXEC. Node.js sets it on inherited descriptors with low numbers. */
const closeOnExec = 0o2000000;

function targetIfClosedByStart(descriptor: string): string[] {
  try {
    const [, flags = ''] = /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${descriptor}`, 'latin1')) ?? [];
    return Number.parseInt(flags, 8) & closeOnExec ? [readlinkSync(`/proc/self/fd/${descriptor}`)] : [];
  } catch {
    // The descriptor with which the directory was read is closed by now.
    return [];
  }
}
