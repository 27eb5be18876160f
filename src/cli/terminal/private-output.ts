import { fchmodSync, fstatSync } from 'node:fs';

/**
 * Makes a file private to its owner if every user can read it, as after a redirection by the shell. A file that only a
 * group can read keeps its mode, because somebody has chosen that mode.
 * @returns a sentence for the user, or an empty text if there was nothing to do
 */
export function makePrivate(descriptor: number): string {
  try {
    const stats = fstatSync(descriptor);
    if (process.platform === 'win32' || !stats.isFile() || (stats.mode & 0o004) === 0) return '';
    fchmodSync(descriptor, 0o600);
    return 'The output file has a secret, so now only its owner can read it.\n';
  } catch {
    return 'warning: other users may be able to read the secret in the output file. Run "chmod 600" on that file.\n';
  }
}
