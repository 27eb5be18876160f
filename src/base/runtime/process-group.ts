import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { errorText } from '../text/error-text.ts';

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
}

/**
 * Resolves when the program has ended and its children have closed its output, or after `signal` has killed them.
 * It never rejects.
 * @param args the program and its arguments. No shell interprets them.
 */
export function runInProcessGroup(args: readonly string[], options: GroupOptions): Promise<GroupResult> {
  const { signal, maxOutputBytes = 4_096 } = options;
  const [program = '', ...rest] = args;
  const notStarted = (cause: unknown): GroupResult => ({
    exitCode: null,
    problem: `the program did not start: ${errorText(cause)}`,
    output: '',
  });
  if (signal.aborted) return Promise.resolve(notStarted(signal.reason));
  return new Promise((resolve) => {
    let child: ChildProcessWithoutNullStreams;
    try {
      child = spawn(program, rest, { detached: true, env: { ...process.env, ...options.env } });
    } catch (error) {
      return resolve(notStarted(error));
    }
    child.on('error', (error) => resolve(notStarted(error)));
    const { pid, stdin, stdout, stderr } = child;
    if (pid === undefined) return;

    let output = Buffer.alloc(0);
    const keep = (chunk: Buffer) => {
      output = Buffer.concat([output, chunk]).subarray(-maxOutputBytes);
    };
    const kill = () => {
      try {
        process.kill(-pid, 'SIGKILL');
      } catch {
        // The group has ended already, or the system has no process groups.
        child.kill('SIGKILL');
      }
      // A child that has left the group can keep the pipes open.
      for (const pipe of [stdin, stdout, stderr]) pipe.destroy();
    };
    stdout.on('data', keep);
    stderr.on('data', keep);
    // A program may end without reading its input.
    stdin.on('error', () => {}).end(options.input);
    signal.addEventListener('abort', kill, { once: true });
    child.on('close', (exitCode, endedBy) => {
      signal.removeEventListener('abort', kill);
      resolve({ exitCode, ...(endedBy && { problem: `the program was ended by ${endedBy}` }), output: String(output) });
    });
  });
}
