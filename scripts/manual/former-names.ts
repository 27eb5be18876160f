/**
 * The names that pages had in the rendered manual of earlier releases, each with the page or section that now has the
 * text. Messages of those releases and bookmarks still use these names, so the site also has the present page under
 * each of them. A static redirect would lose the link's anchor.
 */
export const formerNames: Readonly<Record<string, string>> = {
  'agents.html': 'docs/mcp.md',
  'audit.html': 'docs/security.md#audit',
  'backup.html': 'docs/recovery.md',
  'client-behaviour.html': 'docs/failures.md',
  'glossary.html': 'docs/concepts.md#glossary',
  'internals/guarantees.html': 'docs/internals/testing.md',
  'internals/overload.html': 'docs/internals/architecture.md#overload-and-the-lease-clock',
  'keys.html': 'docs/consul.md#keys',
  'overload.html': 'docs/failures.md#overload',
  'patroni.html': 'docs/consul.md#patroni-vault-and-rabbitmq',
  'promises.html': 'docs/consistency.md#six-promises',
  'served-instances.html': 'docs/calls.md#served-instances',
  'traffic.html': 'docs/failures.md#who-gets-traffic',
  'upgrade-early-builds.html': 'docs/internals/upgrade-early-builds.md',
  'verdicts.html': 'docs/why.md',
  'witnesses.html': 'docs/calls.md#find-out-that-calls-fail',
};
