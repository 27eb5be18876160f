/**
 * A message names a page of the manual as `docs/recovery.md`, as `docs/recovery.md#save-a-backup`, or as
 * `"Save a backup" in docs/recovery.md`. That path works in the folder of the package and at the address of each member.
 * The command line and the log add the absolute path, and `test/docs/links.test.ts` checks each page and section.
 */

export interface ManualReference {
  /** The Markdown file, relative to the folder of the package. */
  readonly source: string;
  /** The anchor of the section, or an empty string for the whole page. */
  readonly anchor: string;
  /** The rendered page with its anchor, relative to the address of a member. */
  readonly url: string;
}

/** Members serve the rendered manual below this path. `/docs` itself is the API reference. */
export const manualPath = 'manual';

const reference = /(?:"([^"\n]{1,100})" in )?(?<![\w/])(docs\/[\w/-]{1,100}\.md)(?:#([\w-]+))?/g;

/** Finds the pages of the manual that a message names, and says where a user can open them. */
export function manualReferences(message: string): ManualReference[] {
  if (!message.includes('docs/')) return [];
  return [...message.matchAll(reference)].map(([, heading = '', source = '', anchor = anchorOf(heading)]) => ({
    source,
    anchor,
    url: `${manualPath}/${renderedName(source)}${anchor && `#${anchor}`}`,
  }));
}

/** Returns the name of a Markdown file of `docs/` in the rendered manual. */
export function renderedName(source: string): string {
  return source === 'docs/README.md' ? 'index.html' : source.replace(/^docs\/(.*)\.md$/, '$1.html');
}

/** Derives the anchor of a heading as GitHub does, so that the same links work there. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}
