import { followFile } from '../../shared/base/followed-file.ts';
import { literalProblem, secretsIn } from '../../shared/base/text/literal-text.ts';
import { decodeSavedText } from '../../shared/base/text/saved-text.ts';
import { warn, warnFirst } from './warnings.ts';

/** @throws Error that quotes no token */
export function checkedToken(token: string): string {
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw new Error('the token has a space or a character that is not printable ASCII; check how it was copied');
}

/**
 * @param onMistake is called for each likely mistake in the file, such as quotes
 * @throws Error if the file cannot be used. The message omits its name, which can be the token itself by mistake
 */
export function readToken(file: string, onMistake: (problem: string) => void): string {
  let bytes: Uint8Array;
  try {
    bytes = process.getBuiltinModule('node:fs').readFileSync(file);
  } catch (error) {
    const advice = literalProblem(file) ?? 'check its name and permissions';
    throw new Error(`the file cannot be read (${(error as NodeJS.ErrnoException).code}); ${advice}`);
  }
  const [first] = secretsIn(decodeSavedText(bytes), onMistake);
  if (first === undefined) throw new Error('the file has no token; write the token into it');
  return checkedToken(first);
}

/**
 * Returns a function that reads a token for each request, and warns when its file can no longer be used.
 * @param read throws an error that names the setting
 */
export function followToken(first: string, read: () => string): () => string {
  return followFile(first, {
    read,
    everyMs: 0,
    onProblem(cause, kept) {
      if (cause === null) return;
      if (kept === '') warnFirst(cause, 'ManifestSettingsWarning');
      else warn(`${cause}. The last token stays in use.`, 'ManifestSettingsWarning');
    },
  });
}
