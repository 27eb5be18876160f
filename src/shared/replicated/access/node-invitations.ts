/** This file has the types for the invitations with which hosts get the tokens of their nodes (docs/security.md). */

import type { Rights } from './tokens.ts';

export interface NodeInvitationRequest extends Rights {
  /** The names that the hosts may take, in any letter case. The pattern can have one `*`. */
  readonly nodes: string;
  readonly uses: number;
  readonly valid_seconds: number;
  /** The CA with which the hosts verify the members, in PEM. */
  readonly ca?: string | undefined;
}

/** What the creator of an invitation has decided. The rights are those of each host's token. */
export interface NodeOffer extends Omit<NodeInvitationRequest, 'valid_seconds'> {
  /** The SHA-256 hash of the invitation's secret, in hexadecimal. */
  readonly hash: string;
  /** The hash of the stored token that has created the invitation, if the creator had such a token. */
  readonly creatorHash?: string | undefined;
  /** If the admin token has created the invitation, these are the fingerprints of the cluster secrets at that time. */
  readonly secrets: readonly string[];
}

/** An invitation stays in the replicated state after its end, so that a host can be told how it ended. */
export interface StoredNodeInvitation extends NodeOffer {
  readonly createdBy: string;
  readonly expiresAtMs: number;
  readonly used: number;
  readonly end?: 'revoked' | 'orphaned' | undefined;
}

/** An invitation is `orphaned` if its creator is no admin any more. */
export type InvitationEnd = 'revoked' | 'orphaned' | 'expired' | 'used-up';

export type EnrolmentRefusal = InvitationEnd | 'unknown' | 'other-name' | 'address' | 'has-token' | 'has-node';

export interface Enrolment {
  /** The hash of the invitation's secret. */
  readonly invitation: string;
  readonly node: string;
  /** The name of the new token. If the name is taken, the token gets a number after it. */
  readonly name: string;
  /** The hash of the new token, whose secret only the host knows. */
  readonly hash: string;
}

export function invitationIdOf(hash: string): string {
  return hash.slice(0, 12);
}

/** Returns `null` while the invitation can be used. */
export function endOfInvitation(invitation: StoredNodeInvitation, wallMs: number): InvitationEnd | null {
  if (invitation.end) return invitation.end;
  if (invitation.used >= invitation.uses) return 'used-up';
  return wallMs >= invitation.expiresAtMs ? 'expired' : null;
}

/** Whether an invitation has created the token. A token that an admin has created ends only when an admin says so. */
export function isEnrolledToken({ createdBy }: { readonly createdBy: string }): boolean {
  return /^invitation [0-9a-f]+ \(/.test(createdBy);
}
