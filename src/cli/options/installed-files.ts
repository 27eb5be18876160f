import { statSync } from 'node:fs';
import { join } from 'node:path';

/** Where the units of the Linux package read their configuration. A field is `null` if this machine has no such path. */
export interface InstalledFiles {
  readonly memberConfig: string | null;
  readonly agentDirectory: string | null;
}

export function installedFiles(): InstalledFiles {
  return { memberConfig: ifPresent('etc/manifest/manifest.json'), agentDirectory: ifPresent('etc/consul.d') };
}

/** A path in a directory that the user may not open counts as present, so that a message can name it. */
function ifPresent(relativePath: string): string | null {
  // Tests set this variable, so that their commands never find a real member.
  const path = join(process.env.CHORA_MANIFEST_ROOT || '/', relativePath);
  try {
    statSync(path);
    return path;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' ? path : null;
  }
}
