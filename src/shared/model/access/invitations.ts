export type { InvitationList, InvitationRecord } from '../responses/cluster.ts';

/** Names an invitation in the audit, in the same way when it is created and when it is used. */
export function invitationTarget(node: string, id: string | undefined, replaces: string | undefined): string {
  return `${node}${replaces ? ` in place of ${replaces}` : ''}${id ? ` (invitation ${id})` : ''}`;
}
