import { readFileSync } from 'node:fs';
import type { Facilities } from '../client/calls/facilities.ts';
import { secretsIn } from '../shared/base/text/literal-text.ts';
import { decodeSavedText } from '../shared/base/text/saved-text.ts';

/** The agent forwards too many requests to read the file for each. */
const readEveryMs = 1_000;

/** @throws Error that quotes no token */
export function checkedToken(token: string): string {
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw new Error('the token has a space or a character that is not printable ASCII; check how it was copied');
}

/**
 * Returns a function that follows the changes of the file. While the file cannot be used, the last token stays.
 * @param warn is called once for each likely mistake in the file, such as quotes
 * @throws Error if the file cannot be used now. The message omits its name, which can be the token itself by mistake
 */
export function followTokenFile(
  file: string,
  facilities: Pick<Facilities, 'monotonicMs'>,
  warn: (problem: string) => void = () => {},
): () => string {
  let reported: readonly string[] = [];
  const read = () => {
    const { token, problems } = readToken(file);
    for (const problem of problems) if (!reported.includes(problem)) warn(problem);
    reported = problems;
    return token;
  };
  let latest = read();
  let readAtMs = facilities.monotonicMs();
  return () => {
    if (facilities.monotonicMs() - readAtMs < readEveryMs) return latest;
    readAtMs = facilities.monotonicMs();
    try {
      latest = read();
    } catch {
      // The file is probably being replaced.
    }
    return latest;
  };
}

function readToken(file: string): { readonly token: string; readonly problems: readonly string[] } {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    throw new Error(
      `the file cannot be read (${(error as NodeJS.ErrnoException).code}); check its name and permissions`,
    );
  }
  const problems: string[] = [];
  const [first] = secretsIn(decodeSavedText(bytes), (problem) => problems.push(problem));
  if (first === undefined) throw new Error('the file has no token; write the token into it');
  return { token: checkedToken(first), problems };
}
