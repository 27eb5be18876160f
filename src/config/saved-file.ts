import { readFileSync } from 'node:fs';
import { literalProblem } from '../base/text/literal-text.ts';
import { decodeSavedText } from '../base/text/saved-text.ts';

/**
 * The text of a file that a user saved.
 * @param ifMissing the end of the message if there is no such file
 * @throws Error that says what is wrong with the file or its name
 */
export function readSavedFile(file: string, ifMissing = ''): string {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const problem = literalProblem(file);
    const advice = problem === null ? ifMissing : `; ${problem}`;
    throw new Error(`the file cannot be read (${message})${code === 'ENOENT' ? advice : ''}`);
  }
  return decodeSavedText(bytes);
}
