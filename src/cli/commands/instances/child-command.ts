import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import type { EventEmitter } from 'node:events';
import { access, constants as modes, stat } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { convertProcessSignalToExitCode } from 'node:util';
import { writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { CommandEnded } from '../../terminal/exit-codes.ts';

const forwarded = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

/**
 * A terminal sends these signals (Ctrl+C and Ctrl+\) to the whole process group, so forwarding would deliver them
 * twice. SIGHUP is not listed, because a closed terminal sends it only to the session leader, which can be this
 * process.
 */
const fromKeys = ['SIGINT', 'SIGQUIT'] as const;

/**
 * These signals ask most services to stop. SIGHUP and SIGQUIT are not listed, because they often mean a reload or a
 * Java thread dump.
 */
const usualStopSignals = ['SIGTERM', 'SIGINT'] as const;

/** Shells use these exit codes for a command that cannot run (POSIX Shell, section 2.8.2). */
const cannotRun = { notFound: 127, notExecutable: 126 };

/** Programs are searched in these directories if PATH is not set. */
const defaultPath = '/usr/bin:/bin';

/** Looks for a program as the operating system does. @throws CommandEnded after reporting why it cannot run */
export async function requireRunnable(
  [program = '']: readonly string[],
  report: (text: string) => void,
): Promise<void> {
  // The check is skipped on Windows, which recognises programs by their file extension and not by permissions.
  if (process.platform === 'win32') return;
  const directories = program.includes('/') ? [''] : (process.env.PATH ?? defaultPath).split(delimiter);
  let error = errorOf('ENOENT');
  for (const directory of program === '' ? [] : directories) {
    const found = await executable(join(directory, program));
    if (found === null) return;
    if (found.code !== 'ENOENT' && found.code !== 'ENOTDIR') error = found;
  }
  throw new CommandEnded(reportObstacle(program, error, report));
}

async function executable(file: string): Promise<NodeJS.ErrnoException | null> {
  try {
    if ((await stat(file)).isDirectory()) return errorOf('EACCES');
    await access(file, modes.X_OK);
    return null;
  } catch (error) {
    return error as NodeJS.ErrnoException;
  }
}

function errorOf(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(code), { code });
}

/** Reports why a command cannot run, and returns the exit code for that. */
function reportObstacle(program: string, error: unknown, report: (text: string) => void): number {
  const { code } = error as NodeJS.ErrnoException;
  const isMissing = code === 'ENOENT';
  report(`cannot run ${program}: ${isMissing ? 'program not found' : `not executable (${code})`}`);
  return isMissing ? cannotRun.notFound : cannotRun.notExecutable;
}

/** A child process that shares the standard streams of this process and receives its signals. */
export class ChildCommand {
  readonly #signals: EventEmitter;
  /** The child process gets these signals directly from the terminal, so they are not forwarded. */
  readonly #fromKeys: ReadonlySet<string>;
  readonly #stopSignals: ReadonlySet<string>;
  readonly #handlers = new Map<string, () => void>();
  readonly #ignored = new Set<string>();
  readonly #cancelling = new AbortController();
  readonly #stopping = new AbortController();
  #child: ChildProcess | null = null;
  #beforeStop = async () => {};
  #stoppedBy: NodeJS.Signals | null = null;
  #endedBySignal: string | null = null;

  /**
   * Installs signal handlers, so that signals no longer end this process until `release` is called.
   * @param stopSignal a further signal that asks the command to stop, besides SIGTERM and SIGINT
   */
  constructor(signals: EventEmitter, hasTerminal: boolean, stopSignal: NodeJS.Signals = 'SIGTERM') {
    this.#signals = signals;
    this.#fromKeys = new Set(hasTerminal ? fromKeys.filter((name) => name !== stopSignal) : []);
    this.#stopSignals = new Set([...usualStopSignals, stopSignal]);
    for (const name of new Set([...forwarded, stopSignal])) {
      const handle = () => void this.#forward(name);
      this.#handlers.set(name, handle);
      signals.on(name, handle);
    }
  }

  /** The given signal is no longer forwarded, and no longer cancels the start of the command. */
  ignore(name: (typeof forwarded)[number]): void {
    this.#ignored.add(name);
  }

  /** The id of the command's process; absent until it has started. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** This signal is aborted if a signal arrives before the command has started. Its reason is the exit code to return. */
  get cancelled(): AbortSignal {
    return this.#cancelling.signal;
  }

  /** Works like `cancelled`, and is also aborted by a stop signal that arrives while the command runs, or after its end. */
  get stopped(): AbortSignal {
    return this.#stopping.signal;
  }

  /**
   * Runs the command until it ends.
   * @param beforeStop runs when a stop signal arrives; the signal is forwarded after its promise has resolved
   * @returns the command's exit code; 128 + N if signal N ended the command; 126 or 127 if the command cannot run
   */
  async run(
    [program = '', ...args]: readonly string[],
    report: (text: string) => void,
    beforeStop: () => Promise<void>,
    options: Pick<SpawnOptions, 'env' | 'detached'> = {},
  ): Promise<number> {
    // If a signal has already arrived, the command is not started.
    if (this.#stoppedBy !== null) return exitCodeOf(null, this.#stoppedBy);
    let child: ChildProcess;
    try {
      child = spawn(program, args, { ...options, stdio: 'inherit' });
    } catch (error) {
      // `spawn` can throw at once, for example while the program is still being copied.
      return reportObstacle(program, error, report);
    }
    this.#child = child;
    this.#beforeStop = beforeStop;
    return new Promise((resolve) => {
      child.on('error', (error: NodeJS.ErrnoException) => {
        if (child.pid === undefined) resolve(reportObstacle(program, error, report));
        // An error after the start means that a signal could not be sent, for example because the child runs as another
        // user.
        else report(`cannot signal your service, which continues to run: ${error.message}`);
      });
      child.once('exit', (code, signal) => {
        this.#endedBySignal = signal;
        resolve(exitCodeOf(code, signal));
      });
    });
  }

  /**
   * Returns the reason for the deregistration. It tells a crash from a clean stop.
   * @param exitCode the result of `run`; it is absent only while the command still runs after a stop signal
   */
  reasonForEnd(exitCode?: number): string {
    if (this.#stoppedBy !== null) return writeReason({ kind: 'stopped', signal: this.#stoppedBy });
    const signal = this.#endedBySignal;
    return writeReason(signal === null ? { kind: 'exit', code: String(exitCode) } : { kind: 'killed', signal });
  }

  /** Returns whether the command has ended by itself after a stop signal, and so has handled that signal. */
  get hasHandledStop(): boolean {
    return this.#stoppedBy !== null && this.#endedBySignal === null;
  }

  /** Removes the signal handlers, so that signals end this process again. */
  release(): void {
    for (const [name, handle] of this.#handlers) this.#signals.off(name, handle);
  }

  async #forward(name: NodeJS.Signals): Promise<void> {
    if (this.#ignored.has(name)) return;
    if (this.#child === null || this.#stopSignals.has(name)) this.#stopping.abort(exitCodeOf(null, name));
    if (this.#child === null) {
      this.#stoppedBy ??= name;
      this.#cancelling.abort(exitCodeOf(null, name));
      return;
    }
    if (this.#stopSignals.has(name)) {
      this.#stoppedBy ??= name;
      await this.#beforeStop();
    }
    if (!this.#fromKeys.has(name)) this.#child.kill(name);
  }
}

function exitCodeOf(code: number | null, signal: NodeJS.Signals | null): number {
  return signal === null ? (code ?? 1) : convertProcessSignalToExitCode(signal);
}
