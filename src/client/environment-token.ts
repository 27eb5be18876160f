import { literalProblem, secretsIn } from '../base/text/literal-text.ts';
import { decodeSavedText } from '../base/text/saved-text.ts';
import type { TokenSource } from './calls/token.ts';
import { warnFirst } from './calls/warnings.ts';

/** The token in `MANIFEST_AUTH_TOKEN`, or else in the file that `MANIFEST_AUTH_TOKEN_FILE` names. */
export function tokenFromEnvironment(): TokenSource {
  const { MANIFEST_AUTH_TOKEN: token, MANIFEST_AUTH_TOKEN_FILE: file } = globalThis.process?.env ?? {};
  const problem = token ? literalProblem(token.trim()) : null;
  if (problem !== null) warnFirst(`MANIFEST_AUTH_TOKEN: ${problem}`, 'ManifestSettingsWarning');
  return token || (file ? tokenIn(file) : undefined);
}

/** Reads the file for each request, because the token can be replaced. While it cannot be read, the last token is used. */
function tokenIn(file: string): () => string {
  // The value of the variable is not shown: it can be the token itself, by mistake.
  const warn = (problem: string) => warnFirst(`MANIFEST_AUTH_TOKEN_FILE: ${problem}`, 'ManifestSettingsWarning');
  let latest = '';
  return () => {
    try {
      const [first] = secretsIn(decodeSavedText(process.getBuiltinModule('node:fs').readFileSync(file)), warn);
      if (first === undefined) throw new Error('the file has no token; write the token into it');
      latest = first;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const advice = literalProblem(file) ?? 'check its name and permissions';
      if (latest === '') warn(code ? `the file cannot be read (${code}); ${advice}` : message);
    }
    return latest;
  };
}
