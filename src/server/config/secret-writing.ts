import { randomBytes } from 'node:crypto';
import { linkSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { syncDirectoryNow } from '../../shared/base/runtime/sync-directory.ts';

export const newSecret = () => randomBytes(32).toString('base64url');

/**
 * Creates `file` with a new cluster secret, readable only by its owner. An existing file stays as it is.
 * Several processes may do this at once: the file appears complete, and all of them then use the same secret.
 * @returns whether the file was created
 */
export function createSecretFile(file: string): boolean {
  try {
    // Unlike a rename, a link never replaces a file.
    writeAtomically(file, [newSecret()], linkSync);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** Writes a file that only its owner can read. After a power failure it is complete, or missing. */
export function writeSecretFile(file: string, lines: readonly string[]): void {
  writeAtomically(file, lines, renameSync);
}

function writeAtomically(file: string, lines: readonly string[], publish: (draft: string, file: string) => void): void {
  const draft = `${file}.${randomBytes(6).toString('hex')}.new`;
  try {
    writeFileSync(draft, `${lines.join('\n')}\n`, { mode: 0o600, flag: 'wx', flush: true });
    publish(draft, file);
  } finally {
    rmSync(draft, { force: true });
  }
  syncDirectoryNow(dirname(file));
}
