import { readFileSync } from 'node:fs';
import { literalProblem } from '../../shared/base/text/literal-text.ts';
import { decodeSavedText } from '../../shared/base/text/saved-text.ts';
import { type FileUse, withOwnerRights } from './owner-rights.ts';

/**
 * The text of a file that a user saved.
 * @throws Error that says what is wrong with the file or its name
 */
export function readSavedFile(file: string): string {
  return readText(file, () => readFileSync(file), '');
}

/**
 * Like `readSavedFile`, for the configuration of a member and for secrets, to which `owner-rights.ts` applies.
 * @param ifMissing the end of the message if there is no such file
 */
export function readGuardedFile(file: string, use: FileUse = {}, ifMissing = ''): string {
  return readText(file, () => withOwnerRights(file, use, (path) => readFileSync(path)), ifMissing);
}

function readText(file: string, read: () => Uint8Array, ifMissing: string): string {
  let bytes: Uint8Array;
  try {
    bytes = read();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const problem = literalProblem(file);
    const advice = problem === null ? ifMissing : `; ${problem}`;
    throw new Error(`the file cannot be read (${message})${code === 'ENOENT' ? advice : ''}`);
  }
  return decodeSavedText(bytes);
}
