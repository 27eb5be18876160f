/** This file has the types for the invitations with which hosts get the tokens of their nodes (docs/security.md). */

import type { Rights, TokenRecord } from '../tokens.ts';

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

export interface NodeInvitationRecord extends Rights {
  /** The id names the invitation in lists and in the audit. It is not secret. */
  readonly id: string;
  readonly nodes: string;
  readonly uses_left: number;
  readonly created_by: string;
  readonly expires_at: string;
}

export interface CreatedNodeInvitation extends NodeInvitationRecord {
  /** Only the response that creates the invitation contains this secret text. */
  readonly invitation: string;
  /** The host and the REST port of a member. */
  readonly address: string;
}

export interface Enrolment {
  /** The hash of the invitation's secret. */
  readonly invitation: string;
  readonly node: string;
  /** The name of the new token. If the name is taken, the token gets a number after it. */
  readonly name: string;
  /** The hash of the new token, whose secret only the host knows. */
  readonly hash: string;
}

/** The parameters `secrets` are the fingerprints of the member's current cluster secrets. */
export interface NodeInvitationService {
  create(offer: NodeOffer, validMs: number, actor: string): Promise<NodeInvitationRecord>;
  /** Also finds an invitation that has ended. */
  find(id: string): Promise<StoredNodeInvitation | undefined>;
  /** Returns the invitations that can still be used, the oldest first. */
  list(secrets: readonly string[]): Promise<readonly NodeInvitationRecord[]>;
  revoke(id: string): Promise<void>;
  enrol(enrolment: Enrolment, secrets: readonly string[], actor: string): Promise<TokenRecord>;
}

/** An invitation is this prefix, a pin, a dot and a secret. */
export const nodeInvitationPrefix = 'mnt_';

/** These words take the place of the pin if the members use no TLS, or if the host's own CAs must verify them. */
export const withoutPin = { plaintext: 'plain', systemCas: 'system' } as const;

export const unknownInvitationText =
  'This cluster does not know the invitation. Check the address, and copy all of the invitation again.';

export function invitationIdOf(hash: string): string {
  return hash.slice(0, 12);
}

/** Returns `null` while the invitation can be used. */
export function endOfInvitation(invitation: StoredNodeInvitation, wallMs: number): InvitationEnd | null {
  if (invitation.end) return invitation.end;
  if (invitation.used >= invitation.uses) return 'used-up';
  return wallMs >= invitation.expiresAtMs ? 'expired' : null;
}

/** The actor of an enrolment, which its token records as its creator. */
export function enrolmentActorOf(id: string, address: string): string {
  return `invitation ${id} (${address})`;
}

/** Whether an invitation has created the token. A token that an admin has created ends only when an admin says so. */
export function isEnrolledToken({ createdBy }: { readonly createdBy: string }): boolean {
  return /^invitation [0-9a-f]+ \(/.test(createdBy);
}
