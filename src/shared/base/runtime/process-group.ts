import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { errorText } from '../text/error-text.ts';
import { openPipe } from './pipes.ts';

/** Runs a program in a process group of its own, so that ending the program also ends its children. */

export interface GroupOptions {
  /** Kills the whole group with SIGKILL. For a timeout, abort it from a timer. */
  readonly signal: AbortSignal;
  /** The program's standard input. It is empty by default. */
  readonly input?: string | Uint8Array;
  /** Variables that the program gets in addition to those of this process. */
  readonly env?: Readonly<Record<string, string>>;
  /** Only the end of a longer output is kept. The default is 4,096, as in Consul. */
  readonly maxOutputBytes?: number;
}

export interface GroupResult {
  /** `null` if the program did not start, or if a signal ended it. `problem` then says which. */
  readonly exitCode: number | null;
  readonly problem?: string;
  /** Standard output and standard error, in the order of their arrival. */
  readonly output: string;
  /**
   * Present if `signal` has killed the group, and resolves when its processes are gone. That can take any time, because
   * SIGKILL does not end a process that waits for a hung mount.
   */
  readonly gone?: Promise<void>;
}

/** How often the processes of a killed group are looked for. */
const lookMs = 250;

/**
 * Resolves when the program has ended and its children have closed its output, or as soon as `signal` aborts.
 * It never rejects.
 * @param args the program and its arguments. No shell interprets them.
 */
export async function runInProcessGroup(args: readonly string[], options: GroupOptions): Promise<GroupResult> {
  const { signal } = options;
  const [program = '', ...rest] = args;
  const inPipe = options.input === undefined ? null : await openPipe();
  const outPipe = await openPipe();
  const writer = inPipe && new Socket({ fd: inPipe.writeEnd, readable: false });
  const reader = outPipe && new Socket({ fd: outPipe.readEnd, writable: false });
  let child: ChildProcess | undefined;
  try {
    try {
      signal.throwIfAborted();
      const from = options.input === undefined ? 'ignore' : (inPipe?.readEnd ?? 'pipe');
      const to = outPipe?.writeEnd ?? 'pipe';
      child = spawn(program, rest, { detached: true, env: { ...process.env, ...options.env }, stdio: [from, to, to] });
    } finally {
      if (inPipe) closeSync(inPipe.readEnd);
      if (outPipe) closeSync(outPipe.writeEnd);
    }
    // A program may end without reading its input.
    (writer ?? child.stdin)?.on('error', () => {}).end(options.input ?? '');
    return await resultOf(child, reader, options);
  } catch (error) {
    return { exitCode: null, problem: `the program did not start: ${errorText(error)}`, output: '' };
  } finally {
    // A child that has left the group can keep the pipes open.
    for (const stream of [writer, reader, ...(child?.stdio ?? [])]) stream?.destroy();
  }
}

/** @throws if the program does not start */
function resultOf(child: ChildProcess, reader: Socket | null, options: GroupOptions): Promise<GroupResult> {
  const { signal, maxOutputBytes = 4_096 } = options;
  return new Promise((resolve, reject) => {
    const { pid } = child.on('error', reject);
    if (pid === undefined) return;
    let output = Buffer.alloc(0);
    const keep = (chunk: Buffer) => {
      output = Buffer.concat([output, chunk]).subarray(-maxOutputBytes);
    };
    for (const stream of [reader, child.stdout, child.stderr]) stream?.on('data', keep).on('error', () => {});
    const read = reader && new Promise((done) => reader.on('close', done));
    const kill = () => {
      resolve({
        exitCode: null,
        problem: 'the program was ended by SIGKILL',
        output: String(output),
        gone: endOf(pid),
      });
      child.unref();
      try {
        process.kill(-pid, 'SIGKILL');
      } catch {
        // The group has ended already, or the system has no process groups.
        child.kill('SIGKILL');
      }
    };
    signal.addEventListener('abort', kill, { once: true });
    child.on('close', async (exitCode, endedBy) => {
      await read;
      signal.removeEventListener('abort', kill);
      resolve({ exitCode, ...(endedBy && { problem: `the program was ended by ${endedBy}` }), output: String(output) });
    });
  });
}

/** Resolves when a killed group has only zombies left, which nobody may reap in a container. It needs Linux's `/proc` to wait. */
async function endOf(group: number): Promise<void> {
  const isLeft = async (pid: string) => {
    const stat = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => '');
    const [state, , ownGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(ownGroup) === group && state !== 'Z';
  };
  // Nearly every group is gone after this pause, which saves reading all processes.
  await delay(lookMs, undefined, { ref: false });
  try {
    process.kill(-group, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return;
  }
  for (const name of await readdir('/proc').catch(() => [])) {
    while (/^\d+$/.test(name) && (await isLeft(name))) await delay(lookMs, undefined, { ref: false });
  }
}
