import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { python } from '../../harness/python.ts';
import { noInstallation } from '../no-installation.ts';

/** Says how to start one of the files in `programs/` with the client of a build. */
export interface Launch {
  readonly command: readonly [string, ...string[]];
  readonly env: Readonly<Record<string, string>>;
}

const pathOf = (file: string): string => join(import.meta.dirname, 'programs', file);

export function withNode(root: string, file: string): Launch {
  return { command: [process.execPath, pathOf(file)], env: { BUILD_ROOT: root } };
}

export function withPython(root: string, file: string): Launch {
  const PYTHONPATH = join(root, 'clients/python/src');
  return { command: [python, pathOf(file)], env: { PYTHONPATH, PYTHONUNBUFFERED: '1' } };
}

/** A running program that reads and prints lines of JSON. */
export class Program<Message> {
  /** Resolves when the process has ended, and all its messages have been delivered. */
  readonly ended: Promise<unknown>;
  /** The end of what the program has printed to its standard error. */
  errors = '';
  readonly #child: ChildProcessWithoutNullStreams;

  constructor({ command: [path, ...parameters], env }: Launch, onMessage: (message: Message) => void) {
    this.#child = spawn(path, parameters, { env: { ...noInstallation, PATH: process.env.PATH, ...env } });
    this.ended = once(this.#child, 'close');
    createInterface(this.#child.stdout).on('line', (line) => onMessage(JSON.parse(line)));
    this.#child.stdin.on('error', () => {});
    this.#child.stderr.on('data', (text) => {
      this.errors = (this.errors + text).slice(-2_000);
    });
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  send(message: unknown): void {
    this.#child.stdin.write(`${JSON.stringify(message)}\n`);
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal);
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#child.kill(signal);
    await this.ended;
  }
}
