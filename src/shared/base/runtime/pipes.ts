/**
 * Node.js connects a child process through sockets, which Linux cannot open as `/dev/stdin` or `/dev/stderr`. Node.js has no
 * call that creates a real pipe either. So a shell creates pipes, and this process opens them through `/proc`.
 */

import { spawn } from 'node:child_process';
import { closeSync, constants, openSync } from 'node:fs';

/** The file descriptors of a pipe. */
export interface Pipe {
  readonly readEnd: number;
  readonly writeEnd: number;
}

/** One shell creates several pipes, because starting it costs as much as starting a script. */
const descriptors = [4, 5, 6, 7, 8, 9];

/** The innermost subshell has all pipes. It prints where they are, and waits until its input ends. */
const script = `exec 3<&0; ${descriptors.reduce(
  (inner, descriptor) => `: | { exec ${descriptor}<&0; ${inner}; }`,
  'cd -P /proc/self/fd && pwd && read _ <&3',
)}`;

const spare: Pipe[] = [];
let creating: Promise<boolean> | undefined;

/** The caller must close both ends. @returns `null` on a system without `/bin/sh` or Linux's `/proc` */
export async function openPipe(): Promise<Pipe | null> {
  if (process.platform !== 'linux') return null;
  while (spare.length === 0) {
    creating ??= createSpare()
      .catch(() => false)
      .finally(() => {
        creating = undefined;
      });
    if (!(await creating)) break;
  }
  return spare.pop() ?? null;
}

async function createSpare(): Promise<boolean> {
  const shell = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'pipe', 'ignore'], env: {} });
  try {
    const directory = await new Promise<string>((resolve, reject) => {
      shell.on('error', reject).on('close', reject);
      shell.stdout.once('data', (line) => resolve(String(line).trim()));
    });
    for (const descriptor of descriptors) spare.push(pipeAt(`${directory}/${descriptor}`));
    return true;
  } finally {
    shell.stdin?.destroy();
  }
}

function pipeAt(path: string): Pipe {
  const readEnd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return { readEnd, writeEnd: openSync(path, constants.O_WRONLY) };
  } catch (error) {
    closeSync(readEnd);
    throw error;
  }
}
