import { statSync } from 'node:fs';
import { join } from 'node:path';
import { literalProblem, secretsIn } from '../../shared/base/text/literal-text.ts';
import { clusterSecret, token } from './option-schemas.ts';
import type { FileUse } from './owner-rights.ts';
import { readGuardedFile } from './saved-file.ts';

type Warn = (problem: string) => void;

/** While a token or secret is replaced, the old one and the new one are both valid. */
const maxSecrets = 2;

/** The default of `dev --data`. */
export const devDirectory = '.manifest/dev';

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

/** Reads a file with one token on each line. @throws Error that names the problem, and quotes no token */
export function readTokenFile(file: string, warn: Warn = () => {}, use: FileUse = {}): readonly string[] {
  return readLines(file, 'token', token, warn, use);
}

/** Reads a file with one secret on each line. @throws Error that names the problem, and quotes no secret */
export function readClusterSecretFile(file: string, warn: Warn = () => {}, use: FileUse = {}): readonly string[] {
  const ifMissing =
    '; copy it from another member or from your own copy. For a new cluster, create it with: chora-manifest secret --file cluster-secret';
  return readLines(file, 'secret', clusterSecret, warn, use, ifMissing);
}

function readLines(
  file: string,
  what: string,
  schema: typeof token | typeof clusterSecret,
  warn: Warn,
  use: FileUse,
  ifMissing = '',
): readonly string[] {
  if (looksLikeSecret(file)) throw new Error(`no such file; give the name of a file, not the ${what} itself`);
  const text = readGuardedFile(file, use, ifMissing);
  const lines = secretsIn(text, warn);
  // An empty file usually means that the secret was not delivered, so it must not count as "no secret".
  if (lines.length === 0) {
    throw new Error(`the file ${text.trim() === '' ? 'is empty' : 'has only comments'}; write the ${what} into it`);
  }
  if (lines.length > maxSecrets) {
    throw new Error(`the file has ${lines.length} ${what}s; at most ${maxSecrets} are allowed`);
  }
  for (const line of lines) {
    const { error } = schema.safeParse(line);
    if (error)
      throw new Error([`a ${what} in it ${error.issues[0]?.message}`, literalProblem(line) ?? []].flat().join('; '));
  }
  return lines;
}
