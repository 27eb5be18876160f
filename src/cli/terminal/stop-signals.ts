import type { EventEmitter } from 'node:events';
import { isatty } from 'node:tty';
import { printableLines } from '../../shared/base/text/printable.ts';

const names = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Signals within this time count as one signal, because under npm Ctrl+C arrives twice: from the terminal and from npm.
 */
const sameSignalMs = 500;

export interface StopSignals {
  /** Resolves with the name of the first signal. */
  readonly first: Promise<string>;
  /** Resolves with the name of a second signal, with which the user asks to skip the graceful shutdown. */
  readonly again: Promise<string>;
}

/**
 * Installs handlers for SIGINT, SIGTERM and SIGHUP, so that these signals no longer end the process by themselves.
 * @param hasTerminal whether the process has a terminal. If so, SIGHUP means that the terminal was closed. Otherwise
 *   SIGHUP is ignored, because log rotation sends it to the services of all machines at the same time.
 */
export function watchStopSignals(
  source: EventEmitter = process,
  nowMs: () => number = () => performance.now(),
  hasTerminal = isatty(0),
): StopSignals {
  let firstMs: number | null = null;
  const { promise: first, resolve: stop } = Promise.withResolvers<string>();
  const { promise: again, resolve: stopNow } = Promise.withResolvers<string>();
  for (const name of names) {
    source.on(name, () => {
      if (name === 'SIGHUP' && !hasTerminal) return;
      if (firstMs === null) {
        firstMs = nowMs();
        stop(name);
      } else if (nowMs() - firstMs >= sameSignalMs) stopNow(name);
    });
  }
  return { first, again };
}

/** `dev` passes this hidden option to `serve`, so that each member ends when the `dev` process ends. */
export const exitWithParentFlag = '--exit-with-parent';

/** Resolves when the parent process has ended, even by SIGKILL. The IPC channel exists only to detect that. */
export function parentEnded(): Promise<string> {
  return new Promise((resolve) => {
    const end = () => resolve('the parent process ended');
    if (process.connected) process.once('disconnect', end);
    else end();
  });
}

/** Ends this process with SIGKILL. A normal exit waits for file operations, which a broken disk may never finish. */
export function endAtOnce(reason: string): void {
  // The message bypasses the logger, because the logger may be blocked by the broken disk.
  process.stderr.write(printableLines(`error: ${reason}\n`));
  process.kill(process.pid, 'SIGKILL');
}

/** Waits at most `delayMs` for `work`, and returns whether it has ended in that time. */
export async function within(work: Promise<unknown>, delayMs: number): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<boolean>((resolve) => {
    timer = setTimeout(() => resolve(false), delayMs);
  });
  try {
    return await Promise.race([work.then(() => true), timeout]);
  } finally {
    clearTimeout(timer);
  }
}
