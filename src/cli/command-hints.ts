/**
 * Maps command names that users know from other tools to a hint with the equivalent command. Typing errors are not
 * listed, because Commander suggests corrections for them.
 */
const hints: readonly (readonly [guesses: readonly string[], hint: string])[] = [
  [['backup', 'save'], 'to save a backup, run: chora-manifest snapshot save FILE'],
  [['restore'], 'to restore a backup, run: chora-manifest snapshot restore FILE --data-dir DIR'],
  [
    ['members', 'cluster', 'health', 'info', 'member list', 'member ls', 'member status'],
    'to see the members and their health, run: chora-manifest status',
  ],
  [['invite', 'member add', 'member join'], 'to add a member, run: chora-manifest member invite'],
  [
    ['leave', 'member leave', 'member delete', 'member rm'],
    'to remove a member, run: chora-manifest member remove NODE-ID',
  ],
  [['invitations', 'invites', 'member invites'], 'to see the open invitations, run: chora-manifest member invitations'],
  [['hosts', 'agents', 'nodes list', 'nodes ls'], 'to list the nodes, run: chora-manifest nodes'],
  [['nodes add', 'nodes join'], 'to add hosts, run: chora-manifest nodes invite PATTERN'],
  [['nodes delete', 'nodes rm'], 'to remove a dead node, run: chora-manifest nodes remove NAME'],
  [['nodes drain'], 'to take a node out of use, run: chora-manifest drain --node NAME'],
  [['ls', 'catalog'], 'to find instances, run: chora-manifest list'],
  [['find', 'discover', 'capabilities'], 'to find services by a task, run: chora-manifest search TASK'],
  [['delete', 'remove', 'rm', 'unregister'], 'to remove an instance, run: chora-manifest deregister NAME ID'],
  [['maint', 'maintenance'], 'to take an instance out of use, run: chora-manifest drain NAME ID'],
  [['log', 'logs', 'events'], 'to see past changes, run: chora-manifest history'],
  [['explain', 'diagnose', 'outage'], 'to explain an outage, run: chora-manifest why NAME'],
  [['unlock', 'release', 'revoke'], 'to take a lock from its holder, run: chora-manifest locks revoke NAME'],
  [['leader', 'leaders', 'elect'], 'to find the leaders of services, run: chora-manifest list --leader'],
  [['start', 'run'], 'run "chora-manifest dev" for development, or "chora-manifest serve" for production'],
  [['login', 'acl'], 'create a token with "chora-manifest token create", and give it to commands with --token-file'],
  [['token revoke', 'token remove', 'token rm'], 'to revoke a token, run: chora-manifest token delete NAME'],
];

/**
 * Returns the hint for arguments that begin with an unknown command, or `null` if there is no hint for that command.
 */
export function hintForUnknown([first = '', second = '']: readonly string[]): string | null {
  const typed = first === 'help' ? [second] : [first, `${first} ${second}`];
  return hints.find(([guesses]) => typed.some((each) => guesses.includes(each)))?.[1] ?? null;
}
