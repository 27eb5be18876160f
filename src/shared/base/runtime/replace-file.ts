import { rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncDirectory } from './sync-directory.ts';

/**
 * Writes a file that only its owner can read. After a crash or a loss of power, the file has either its old or its new
 * content. Calls for the same path must not overlap.
 */
export async function replaceFile(path: string, content: string | Iterable<Uint8Array>): Promise<void> {
  const temporary = `${path}.new`;
  // A leftover file would keep its mode, and a leftover link would be followed.
  await rm(temporary, { force: true });
  await writeFile(temporary, content, { flag: 'wx', mode: 0o600, flush: true });
  await rename(temporary, path);
  await syncDirectory(dirname(path));
}
