import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

/** The time between SIGTERM and SIGKILL if the lease leaves that much. */
export const maxGraceMs = 10_000;

const pollMs = 25;

/** This clock is the same in all processes of a machine, so a deadline stays right however late its message arrives. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

interface ProcessFacts {
  readonly pid: number;
  readonly parent: number;
  /** The id of the process's session on Linux, and of its process group elsewhere. */
  readonly group: number;
  /** When the process started, in a unit of the system. It tells a process from a later one with the same id. */
  readonly start: number;
  readonly isZombie: boolean;
}

/**
 * A command and all processes that it has started. A process belongs to the tree if its parent does, if it is in the
 * command's own session, or if it has inherited the marker in its environment. The last two find processes whose parent
 * has ended. Only Linux shows the environments of other processes.
 */
export class ProcessTree {
  readonly #marker: string;
  /** The start of each process that is known to belong to the tree, by its id. */
  readonly #known = new Map<number, number>();
  #root: number | null = null;

  /** @param marker a random text that is in the environment of the command, and of no other process */
  constructor(marker: string) {
    this.#marker = marker;
  }

  /** Adds the command itself. Call this directly after its start, before its id can be used again. */
  adopt(pid: number): void {
    if (this.#root !== null) return;
    this.#root = pid;
    const facts = process.platform === 'linux' ? linuxProcess(pid) : processes().find((each) => each.pid === pid);
    if (facts) this.#known.set(pid, facts.start);
  }

  /** Sends a signal to all processes of the tree, and remembers them. The signal 0 only remembers them. @returns their ids */
  signal(signal: NodeJS.Signals | 0): readonly number[] {
    const living = process.platform === 'win32' ? [] : this.#living();
    signalAll(living, signal);
    return living;
  }

  /**
   * Sends SIGKILL from `killAtMs` on, and resolves when no process of the tree runs any more.
   * @param isAsked whether the processes have got SIGTERM already. If not, they get it first
   * @param onSurvivors is called once if processes survive SIGKILL for a second, as those of another user do
   */
  async end(killAtMs: number, isAsked: boolean, onSurvivors: (pids: readonly number[]) => void): Promise<void> {
    if (process.platform === 'win32') return this.#endOnWindows();
    let living = this.#living();
    if (!isAsked) signalAll(living, 'SIGTERM');
    let reportAtMs = Math.max(killAtMs, machineMs()) + 1_000;
    // A process can start another one and end during a search, so only a second empty search proves the end.
    while (living.length > 0 || this.#living().length > 0) {
      const leftMs = killAtMs - machineMs();
      await delay(leftMs > 0 ? Math.min(pollMs, leftMs) : 0);
      living = this.#living();
      if (machineMs() < killAtMs) continue;
      signalAll(living, 'SIGKILL');
      if (machineMs() > reportAtMs && living.length > 0) {
        onSurvivors(living);
        reportAtMs = Number.POSITIVE_INFINITY;
      }
      await delay(pollMs);
    }
  }

  /** Windows has no signal that asks a process to stop. */
  #endOnWindows(): void {
    if (this.#root !== null && exists(this.#root)) spawnSync('taskkill', ['/pid', String(this.#root), '/t', '/f']);
  }

  #living(): number[] {
    const all = processes();
    const ownStart = all.find(({ pid }) => pid === process.pid)?.start ?? 0;
    const found = new Set(
      all.filter(
        ({ pid, group, start }) =>
          this.#known.get(pid) === start || group === this.#root || (start >= ownStart && this.#isMarked(pid)),
      ),
    );
    // The loop also visits the processes that it adds.
    for (const { pid, start } of found) {
      this.#known.set(pid, start);
      for (const other of all) if (other.parent === pid) found.add(other);
    }
    return [...found].filter(({ isZombie }) => !isZombie).map(({ pid }) => pid);
  }

  #isMarked(pid: number): boolean {
    return process.platform === 'linux' && textIn(`/proc/${pid}/environ`).includes(this.#marker);
  }
}

function processes(): ProcessFacts[] {
  if (process.platform === 'linux') {
    return readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) && linuxProcess(Number(name))) || []);
  }
  const columns = ['pid', 'ppid', 'pgid', 'state', 'lstart'].flatMap((column) => ['-o', `${column}=`]);
  const { stdout } = spawnSync('/bin/ps', ['-A', ...columns], { encoding: 'utf8', env: { LC_ALL: 'C' } });
  return [...(stdout ?? '').matchAll(/^ *(\d+) +(\d+) +(\d+) +(\S+) +(.+)$/gm)].map(
    ([, pid, parent, group, state = '', start = '']) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      start: Date.parse(start),
      isZombie: state.startsWith('Z'),
    }),
  );
}

/** proc_pid_stat(5) describes the fields. They follow the name of the program, which can contain spaces and brackets. */
function linuxProcess(pid: number): ProcessFacts | null {
  const text = textIn(`/proc/${pid}/stat`);
  if (text === '') return null;
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state, parent, , session] = fields;
  // A process whose first thread has ended looks like a zombie while its other threads run.
  const isZombie = state === 'Z' && Number(fields[17]) <= 1;
  return { pid, parent: Number(parent), group: Number(session), start: Number(fields[19]), isZombie };
}

/** The text is empty if the process has ended or belongs to another user. */
function textIn(file: string): string {
  try {
    return readFileSync(file, 'latin1');
  } catch {
    return '';
  }
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals | 0): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has ended, or belongs to another user. The next search shows which.
    }
  }
}
