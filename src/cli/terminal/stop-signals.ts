import type { EventEmitter } from 'node:events';
import { isatty } from 'node:tty';
import { printableLines } from '../../base/text/printable.ts';

const names = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Under npm, Ctrl+C arrives twice: from the terminal and from npm. Signals within this time count as one. */
const sameSignalMs = 500;

export interface StopSignals {
  /** Resolves with the name of the first signal. */
  readonly first: Promise<string>;
  /** Resolves with the next signal, which asks to stop at once. */
  readonly again: Promise<string>;
}

/**
 * From now on SIGINT, SIGTERM and SIGHUP no longer end the process by themselves.
 * @param hasTerminal SIGHUP says that the terminal was closed. Without one it does not stop a process: log rotation sends it to
 *   services, on all machines at the same time
 */
export function watchStopSignals(
  source: EventEmitter = process,
  nowMs: () => number = () => performance.now(),
  hasTerminal = isatty(0),
): StopSignals {
  let firstMs: number | null = null;
  let stop: (signal: string) => void = () => {};
  let stopNow: (signal: string) => void = () => {};
  const first = new Promise<string>((resolve) => {
    stop = resolve;
  });
  const again = new Promise<string>((resolve) => {
    stopNow = resolve;
  });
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

/** Hidden option of `serve`, set by `dev`: the member ends when the process that started it ends. */
export const exitWithParentFlag = '--exit-with-parent';

/** Resolves when the parent process has ended, even by SIGKILL: that closes the IPC channel, which has no other use. */
export function parentEnded(): Promise<string> {
  return new Promise((resolve) => {
    const end = () => resolve('the parent process ended');
    if (process.connected) process.once('disconnect', end);
    else end();
  });
}

/** Ends this process with SIGKILL. A normal exit waits for file operations, which a broken disk may never finish. */
export function endAtOnce(reason: string): void {
  // Not through the logger, which may wait for the same disk.
  process.stderr.write(printableLines(`error: ${reason}\n`));
  process.kill(process.pid, 'SIGKILL');
}

/** The result of `work`, or `late` if it takes longer than `delayMs`. */
export async function within<T, L>(work: Promise<T>, delayMs: number, late: L): Promise<T | L> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<L>((resolve) => {
    timer = setTimeout(() => resolve(late), delayMs);
  });
  try {
    return await Promise.race([work, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
