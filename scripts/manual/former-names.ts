/**
 * The names that a page had in the rendered manual of earlier releases. Messages of those releases and bookmarks still
 * use these names, so the site also has the page under each of them. A static redirect would lose the link's anchor.
 */
export const formerNames: Readonly<Record<string, readonly string[]>> = {
  'docs/internals/upgrade-early-builds.md': ['upgrade-early-builds.html'],
  'docs/concepts.md': ['glossary.html'],
  'docs/internals/architecture.md': ['internals/overload.html'],
  'docs/internals/testing.md': ['internals/guarantees.html'],
  'docs/mcp.md': ['agents.html'],
  'docs/recovery.md': ['backup.html'],
  'docs/why.md': ['verdicts.html'],
};
