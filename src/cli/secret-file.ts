import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, linkSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

export const newSecret = () => randomBytes(32).toString('base64url');

/**
 * Creates `file` with a new cluster secret, readable only by its owner. An existing file stays as it is.
 * Several processes may do this at once: the file appears complete, and all of them then use the same secret.
 * @returns whether the file was created
 */
export function createSecretFile(file: string): boolean {
  const draft = `${file}.${randomBytes(6).toString('hex')}`;
  try {
    writeFileSync(draft, `${newSecret()}\n`, { mode: 0o600, flag: 'wx', flush: true });
    // Unlike a rename, a link never replaces a file.
    linkSync(draft, file);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  } finally {
    rmSync(draft, { force: true });
  }
}

/** Writes a file that only its owner can read. After a power failure it is complete, or missing. */
export function writeSecretFile(file: string, lines: readonly string[]): void {
  const draft = `${file}.new`;
  writeFileSync(draft, `${lines.join('\n')}\n`, { mode: 0o600, flush: true });
  renameSync(draft, file);
  const directory = openSync(dirname(file), 'r');
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}
