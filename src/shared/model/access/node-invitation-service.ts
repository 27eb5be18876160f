/** The interface through which the APIs create and use the invitations of nodes (docs/security.md). */

import type { Enrolment, NodeOffer, StoredNodeInvitation } from '../../replicated/access/node-invitations.ts';
import type { NodeInvitationRecord } from '../responses/access.ts';
import type { TokenRecord } from './token-service.ts';

export type { CreatedNodeInvitation, NodeInvitationRecord } from '../responses/access.ts';

/** The parameters `secrets` are the fingerprints of the member's current cluster secrets. */
export interface NodeInvitationService {
  create(offer: NodeOffer, validMs: number, actor: string): Promise<NodeInvitationRecord>;
  /** Finds an invitation, even if it has ended. */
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

/** The actor of an enrolment, which its token records as its creator. */
export function enrolmentActorOf(id: string, address: string): string {
  return `invitation ${id} (${address})`;
}
