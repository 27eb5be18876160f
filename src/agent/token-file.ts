import type { Facilities } from '../client/calls/facilities.ts';
import { readToken } from '../client/calls/token-file.ts';
import { followFile } from '../shared/base/followed-file.ts';

/** The agent forwards too many requests to read the file for each. */
const readEveryMs = 1_000;

export interface TokenFileEvents {
  /** It is called once for each likely mistake in the file, such as quotes. */
  onMistake(problem: string): void;
  /** The file cannot be used, so the last token stays. The cause is `null` when the file works again. */
  onProblem(cause: string | null): void;
}

/**
 * Returns a function that follows the changes of the agent's token file.
 * @throws Error if the file cannot be used now
 */
export function followTokenFile(
  file: string,
  facilities: Pick<Facilities, 'monotonicMs'>,
  { onMistake, onProblem }: TokenFileEvents,
): () => string {
  let reported: readonly string[] = [];
  const read = () => {
    const mistakes: string[] = [];
    const token = readToken(file, (problem) => mistakes.push(problem));
    for (const problem of mistakes) if (!reported.includes(problem)) onMistake(problem);
    reported = mistakes;
    return token;
  };
  return followFile(read(), { read, everyMs: readEveryMs, monotonicMs: () => facilities.monotonicMs(), onProblem });
}
