import { type Verdict, verdictText } from '../../model/verdict.ts';
import type { Result } from './results.ts';

/** Returns the field `verdict` of a result. It is omitted if `status` has the same word, because agents pay for each token. */
export function verdictBeside(status: string, verdict: Verdict | undefined): Result {
  const text = verdict && verdictText(verdict);
  return text === undefined || text === status ? {} : { verdict: text };
}
