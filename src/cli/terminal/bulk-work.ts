import { inParallel } from '../../shared/base/in-parallel.ts';
import type { CommandIo } from './command-io.ts';
import { CommandError, exitCodes } from './exit-codes.ts';

export interface BulkWork<Item, Result> {
  /** What the progress counts, such as `instances`. */
  readonly unit: string;
  /** How many items may be in progress at a time. */
  readonly limit: number;
  /** How many units an item has, if it is a batch. */
  sizeOf?(item: Item): number;
  run(item: Item): Promise<Result>;
  /** It gets each result in the order of the items, also if the work ends early. It may print. */
  report?(result: Result, item: Item): void;
}

/** With this many requests at a time, the registry stores many writes with each write to its disk. */
export const parallelRequests = 32;

export const progressEveryMs = 1_000;

/**
 * Works on many items concurrently. A terminal shows the progress after a second. SIGINT and SIGTERM let the running items
 * finish, so that the command can say what it has done, and a second signal ends the process at once.
 * @throws CommandError after a signal, or the first error of `run`
 */
export async function inBulk<Item, Result>(
  items: readonly Item[],
  io: CommandIo,
  { unit, limit, sizeOf = () => 1, run, report }: BulkWork<Item, Result>,
): Promise<void> {
  const total = items.reduce((sum, item) => sum + sizeOf(item), 0);
  const finished = new Map<number, () => void>();
  let [done, nextToReport, isShown, isInterrupted] = [0, 0, false, false];
  const progress = () => `${done} of ${total} ${unit}`;
  const hide = () => {
    if (isShown) io.showProgress?.('');
    isShown = false;
  };
  const show = () => {
    io.showProgress?.(`${progress()} done`);
    isShown = true;
  };
  const reportAt = (position: number) => {
    if (report) hide();
    finished.get(position)?.();
    finished.delete(position);
  };
  const interrupt = () => {
    isInterrupted = true;
  };
  const timer = io.showProgress ? setInterval(show, progressEveryMs) : undefined;
  io.signals.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  try {
    await inParallel(items, limit, async (item, position) => {
      if (isInterrupted) return;
      const result = await run(item);
      done += sizeOf(item);
      finished.set(position, () => report?.(result, item));
      while (finished.has(nextToReport)) reportAt(nextToReport++);
    });
  } finally {
    clearInterval(timer);
    io.signals.off('SIGINT', interrupt).off('SIGTERM', interrupt);
    hide();
    // These results follow an item that has failed.
    for (const position of [...finished.keys()].sort((a, b) => a - b)) reportAt(position);
  }
  if (!isInterrupted) return;
  throw new CommandError(`interrupted after ${progress()}`, exitCodes.failure, 'repeat the command to finish the work');
}
