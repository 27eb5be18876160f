/** Follows a file that is replaced while the process runs, such as a token or a CA. */

import { errorText } from './text/error-text.ts';

export interface FollowOptions {
  /** Returns the current value. It throws an error with the cause if the file cannot be used. */
  read(): string;
  /** The file is read at most once in this time. With 0, each use reads it. */
  readonly everyMs: number;
  readonly monotonicMs?: (() => number) | undefined;
  /** It is called once for each new cause, with the value that stays in use, and with `null` when the file works again. */
  onProblem(cause: string | null, kept: string): void;
}

/** Returns a function that yields the last value that could be read, or `first` until there is one. */
export function followFile(first: string, options: FollowOptions): () => string {
  const { read, everyMs, monotonicMs = () => performance.now(), onProblem } = options;
  let [latest, readAtMs] = [first, monotonicMs()];
  let reported: string | null = null;
  return () => {
    if (monotonicMs() - readAtMs < everyMs) return latest;
    readAtMs = monotonicMs();
    let cause: string | null = null;
    try {
      latest = read();
    } catch (error) {
      cause = errorText(error);
    }
    if (cause !== reported) {
      reported = cause;
      onProblem(cause, latest);
    }
    return latest;
  };
}
