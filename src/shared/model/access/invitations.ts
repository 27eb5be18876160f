import type { MemberRole } from '../member-role.ts';

/** An invitation that can still be used. The record has nothing from which the invitation itself could be derived. */
export interface InvitationRecord {
  readonly id: string;
  /** The name that is reserved for the new member. */
  readonly node: string;
  readonly role: MemberRole;
  readonly replaces?: string | undefined;
  /** The name of the token or of the person that created the invitation. */
  readonly created_by: string;
  readonly expires_at: string;
}

/** The open invitations of one member. No member knows the invitations of the other members. */
export interface InvitationList {
  readonly member: string;
  /** The oldest invitation comes first. */
  readonly invitations: readonly InvitationRecord[];
}

/** Names an invitation in the audit, in the same way when it is created and when it is used. */
export function invitationTarget(node: string, id: string | undefined, replaces: string | undefined): string {
  return `${node}${replaces ? ` in place of ${replaces}` : ''}${id ? ` (invitation ${id})` : ''}`;
}
