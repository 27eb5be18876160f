/**
 * The names that pages had in the rendered manual of earlier releases, each with the page or section that now has the
 * text. Messages of those releases and bookmarks still use these names, so the site also has the present page under
 * each of them. A static redirect would lose the link's anchor.
 */
export const formerNames: Readonly<Record<string, string>> = {
  'agents.html': 'docs/mcp.md',
  'audit.html': 'docs/security.md#audit',
  'backup.html': 'docs/recovery.md',
  'client-behaviour.html': 'docs/failures-reference.md',
  'glossary.html': 'docs/concepts.md',
  'internals/guarantees.html': 'docs/internals/testing.md',
  'internals/overload.html': 'docs/internals/architecture.md#overload-and-the-lease-clock',
  'overload.html': 'docs/failures.md#overload',
  'promises.html': 'docs/consistency.md#six-promises',
  'traffic.html': 'docs/failures-reference.md#who-gets-traffic',
  'upgrade-early-builds.html': 'docs/internals/upgrade-early-builds.md',
  'witnesses.html': 'docs/calls-reference.md#reports-of-failed-calls',
};
