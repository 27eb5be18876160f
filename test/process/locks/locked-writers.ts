import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { fastProgram } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';

/**
 * The worst kind of command: its work is done by an orphan in another session, which ignores SIGTERM. The orphan appends the
 * fencing token to the file many times a second, and ends by itself only when the file is gone.
 */
const stubbornWriter = `
  (setsid sh -c 'trap "" TERM; while [ -e "$0" ]; do echo $MANIFEST_FENCING_TOKEN >> "$0"; sleep 0.03; done' "$0/tokens" &)
  while [ -e "$0/tokens" ]; do sleep 0.2; done`;

export interface LockProcess {
  readonly child: ChildProcess;
  readonly ended: Promise<{ readonly code: number | null; readonly out: string; readonly err: string }>;
}

/** Starts `chora-manifest lock`, and kills it at the end of the test. */
export function startLock(url: string, args: readonly string[]): LockProcess {
  const env = { PATH: process.env.PATH, MANIFEST_URL: url };
  const child = spawn(process.execPath, [fastProgram(), 'lock', ...args], { env, detached: true });
  const written = { out: '', err: '' };
  child.stdout.on('data', (text) => (written.out += text));
  child.stderr.on('data', (text) => (written.err += text));
  onTestFinished(() => void child.kill('SIGKILL'));
  return { child, ended: once(child, 'close').then(([code]) => ({ code, ...written })) };
}

/** Commands that write their fencing tokens into one file. If two of them run at once, their tokens alternate. */
export class LockedWriters {
  readonly #directory = mkdtempSync(join(tmpdir(), 'manifest-lock-'));
  readonly #args: readonly string[];

  constructor(name: string, ttl: string) {
    this.#args = [name, '--ttl', ttl, '--', 'sh', '-c', stubbornWriter, this.#directory];
    writeFileSync(join(this.#directory, 'tokens'), '');
    onTestFinished(() => rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 }));
  }

  start(url: string): LockProcess {
    return startLock(url, this.#args);
  }

  get #lines(): number[] {
    return readFileSync(join(this.#directory, 'tokens'), 'utf8').split('\n').slice(0, -1).map(Number);
  }

  /** The token of each run of equal lines. */
  get turns(): number[] {
    return this.#lines.filter((token, at, all) => token !== all[at - 1]);
  }

  /** Waits until this many commands have begun, and the last one has written long enough to show an overlap. */
  async untilWritten(commands: number): Promise<void> {
    const hasWritten = () => {
      const lines = this.#lines;
      const token = [...new Set(lines)][commands - 1];
      return lines.filter((each) => each === token).length >= 5 || undefined;
    };
    await waitFor(hasWritten, { what: `command ${commands} to write` });
  }
}

export const inOrder = (tokens: readonly number[]): number[] => [...new Set(tokens)].sort((a, b) => a - b);
