import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { clusterSecret, token } from './option-schemas.ts';

/** While a token or secret is replaced, the old one and the new one are both valid. */
const maxSecrets = 2;

/** Where `join`, `member invite` and `dev` keep the cluster secret. */
export const secretFileIn = (directory: string) => join(directory, 'cluster-secret');

/** Whether `text` is the name of a file, or has the form of one. Random Base64 can begin with a slash, too, but has capitals. */
export function looksLikeFile(text: string): boolean {
  try {
    return statSync(text).isFile();
  } catch {
    return /^[.~]*\/[a-z0-9._/-]+$/.test(text);
  }
}

/** Whether the name of a file is probably the secret itself, given by mistake. Messages must not show it. */
export function looksLikeSecret(file: string): boolean {
  return /^([\w-]{32,}|[A-Za-z0-9+/]{30,}=+)$/.test(file) && !looksLikeFile(file);
}

/** One token in each line. @throws Error that says what is wrong with the file, without a token */
export function readTokenFile(file: string): readonly string[] {
  return readLines(file, 'token', token);
}

/** One secret in each line. @throws Error that says what is wrong with the file, without a secret */
export function readClusterSecretFile(file: string): readonly string[] {
  const ifMissing =
    '; copy it from another member, or create the first one with: chora-manifest secret --file cluster-secret';
  return readLines(file, 'secret', clusterSecret, ifMissing);
}

function readLines(
  file: string,
  what: string,
  schema: typeof token | typeof clusterSecret,
  ifMissing = '',
): readonly string[] {
  const lines = readText(file, what, ifMissing).split(/\s*\n\s*/);
  if (lines.length > maxSecrets) {
    throw new Error(`the file has ${lines.length} ${what}s; at most ${maxSecrets} are allowed`);
  }
  for (const line of lines) {
    const { error } = schema.safeParse(line);
    if (error) throw new Error(`a ${what} in it ${error.issues[0]?.message}`);
  }
  return lines;
}

function readText(file: string, what: string, ifMissing: string): string {
  if (looksLikeSecret(file)) throw new Error(`no such file; give the name of a file, not the ${what} itself`);
  let text: string;
  try {
    text = readFileSync(file, 'utf8').trim();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new Error(`the file cannot be read (${message})${code === 'ENOENT' ? ifMissing : ''}`);
  }
  // An empty file is a secret that was not delivered, and does not mean "none".
  if (text === '') throw new Error(`the file is empty; write the ${what} into it`);
  return text;
}
