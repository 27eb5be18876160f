import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { manualReferences } from '../text/manual-pages.ts';

/** The relative path works from both `src/` and `dist/`. */
const packageFolder = new URL('../../../../', import.meta.url);

/**
 * Says for each page that a message names where a user can open it: as a file, which needs no running member, and in a
 * browser. Unknown pages are skipped, because a message can quote a user's text or come from a later release.
 */
export function whereToRead(message: string): string[] {
  return manualReferences(message).flatMap(({ source, url }) => {
    const file = fileURLToPath(new URL(source, packageFolder));
    return existsSync(file) ? `${file}, or /${url} at any member` : [];
  });
}
