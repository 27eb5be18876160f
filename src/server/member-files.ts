import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { shellWord } from '../shared/base/text/shell-word.ts';
import { secretFileIn } from './config/secret-files.ts';
import { writeSecretFile } from './config/secret-writing.ts';

/** Where `join`, `snapshot restore` and `recover` keep the options of a member. */
export const optionsFileIn = (directory: string) => resolve(directory, 'options.json');

export const tokenFileIn = (directory: string) => resolve(directory, 'auth-token');

/** This file has the digest of the invitation with which the data directory was created. */
export const invitationFileIn = (directory: string) => join(directory, 'invitation.sha256');

export function storeOptions(directory: string, options: Readonly<Record<string, unknown>>): void {
  writeSecretFile(optionsFileIn(directory), [JSON.stringify(options, null, 2)]);
}

/** Returns `path` if it does not exist, and otherwise the first free name of `path-2`, `path-3` and so on. */
export function unusedPath(path: string): string {
  let number = 1;
  while (existsSync(number === 1 ? path : `${path}-${number}`)) number++;
  return number === 1 ? path : `${path}-${number}`;
}

/** The command that empties a data directory without deleting anything. The directory stays, because it can be a mount. */
export function movingAway(dataDir: string): { readonly command: string; readonly target: string } {
  const source = resolve(dataDir);
  const target = unusedPath(`${source}.old`);
  return { target, command: `mkdir -m 700 ${shellWord(target)} && mv ${shellWord(source)}/* ${shellWord(target)}` };
}

/** The flags with which a restore finds the options and secrets of `dataDir`, after its files were moved to `target`. */
export function flagsForMoved(dataDir: string, target: string): Readonly<Record<string, string>> {
  if (existsSync(optionsFileIn(dataDir))) return { config: optionsFileIn(target) };
  return existsSync(secretFileIn(dataDir)) ? { 'cluster-secret-file': join(target, 'cluster-secret') } : {};
}

export function renderFlags(flags: Readonly<Record<string, string | number>>): string {
  return Object.entries(flags)
    .map(([name, value]) => `--${name} ${shellWord(String(value))}`)
    .join(' ');
}
