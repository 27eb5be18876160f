import {
  type NodeInvitationRecord,
  type NodeInvitationService,
  unknownInvitationText,
} from '../../shared/model/access/node-invitation-service.ts';
import type { TokenRecord } from '../../shared/model/access/token-service.ts';
import {
  type Enrolment,
  type EnrolmentRefusal,
  endOfInvitation,
  invitationIdOf,
  type NodeOffer,
  type StoredNodeInvitation,
} from '../../shared/replicated/access/node-invitations.ts';
import { rightsOf } from '../../shared/replicated/access/tokens.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { maxNodeInvitations } from '../../state/registry/node-invitation-table.ts';
import type { MemberContext } from '../context/member-context.ts';
import { requireToken, toTokenRecord } from './local-tokens.ts';
import type { Writes } from './writes/writes.ts';

/** Creates, revokes and redeems the cluster's invitations for hosts at this member. */
export class LocalNodeInvitations implements NodeInvitationService {
  readonly #context: MemberContext;
  readonly #writes: Writes;

  constructor(context: MemberContext, writes: Writes) {
    this.#context = context;
    this.#writes = writes;
  }

  async create(offer: NodeOffer, validMs: number, actor: string): Promise<NodeInvitationRecord> {
    await this.#writes.readiness.catchUp({});
    const command = { type: 'invite-nodes', ...offer, validMs, actor } as const;
    const { outcome } = await this.#writes.send(command, ['node-invitation'], {});
    const created = this.#context.state.nodeInvitations.find(invitationIdOf(offer.hash));
    if (created) return toRecord(created);
    if (outcome === 'orphaned')
      throw new RegistryError('forbidden', 'The token is no admin any more. Use another token.');
    throw new RegistryError(
      'validation_error',
      `The cluster has ${maxNodeInvitations} open invitations for hosts. Revoke some of them first.`,
    );
  }

  async find(id: string): Promise<StoredNodeInvitation | undefined> {
    await this.#writes.readiness.catchUp({});
    return this.#context.state.nodeInvitations.find(id);
  }

  async list(secrets: readonly string[]): Promise<readonly NodeInvitationRecord[]> {
    await this.#writes.readiness.catchUp({});
    const { state, facilities } = this.#context;
    return state.nodeInvitations
      .all()
      .filter((each) => !endOfInvitation(each, facilities.clock.wallMs()) && !isOfReplacedSecret(each, secrets))
      .map(toRecord);
  }

  async revoke(id: string): Promise<void> {
    if (!(await this.find(id))) {
      throw new RegistryError(
        'not_found',
        'No invitation for hosts has this id. "chora-manifest nodes invitations" lists them.',
      );
    }
    await this.#writes.send({ type: 'revoke-node-invitation', id }, ['node-invitation'], {});
  }

  async enrol(enrolment: Enrolment, secrets: readonly string[], actor: string): Promise<TokenRecord> {
    const invitation = await this.find(invitationIdOf(enrolment.invitation));
    if (!invitation) throw new RegistryError('unauthorized', unknownInvitationText);
    const { state, facilities } = this.#context;
    const earlier = state.nodeInvitations.tokenOf(enrolment);
    if (earlier) return toTokenRecord(earlier);
    // The state machine decides. This member judges first, so that an invitation that has ended cannot fill the log.
    const verdict = isOfReplacedSecret(invitation, secrets)
      ? 'orphaned'
      : state.nodeInvitations.judge(enrolment, facilities.clock.wallMs());
    if (typeof verdict === 'string') throw errorOf(verdict, invitation, enrolment.node);
    const result = await this.#writes.send(
      { type: 'enrol-node', ...enrolment, actor },
      ['token', 'node-invitation'],
      {},
    );
    if (result.type === 'token') return toTokenRecord(requireToken(result, enrolment.name));
    throw errorOf(result.outcome as EnrolmentRefusal, invitation, enrolment.node);
  }
}

/** The cluster secrets are not in the replicated state, so only a member can tell that the admin token has changed. */
function isOfReplacedSecret(invitation: StoredNodeInvitation, secrets: readonly string[]): boolean {
  return invitation.secrets.some((secret) => !secrets.includes(secret));
}

function errorOf(
  refusal: EnrolmentRefusal,
  { nodes, uses, expiresAtMs }: StoredNodeInvitation,
  node: string,
): RegistryError {
  const ended = (how: string) =>
    new RegistryError(
      'unauthorized',
      `The invitation ${how}. Create a new invitation with "chora-manifest nodes invite".`,
    );
  const taken = (how: string, otherWay = '') =>
    new RegistryError(
      'validation_error',
      `The node ${node} ${how}. Give this host another name. If it replaces that node, first run "chora-manifest nodes remove ${node}" on a member.${otherWay}`,
      { field: 'node' },
    );
  switch (refusal) {
    case 'unknown':
      return new RegistryError('unauthorized', unknownInvitationText);
    case 'revoked':
      return ended('was revoked');
    case 'orphaned':
      return ended('has ended, because the token that created it was deleted or replaced, or is no admin any more');
    case 'expired':
      return ended(`expired at ${formatTimestamp(expiresAtMs)}`);
    case 'used-up':
      return ended(`is used up: it was for ${uses} ${uses === 1 ? 'host' : 'hosts'}`);
    case 'has-token':
      return taken('already has a token');
    case 'has-node':
      return taken(
        'is already registered, or has instances or sessions',
        ` If this host is that node, or runs the member with that name, give its agent a token from "chora-manifest token create NAME --node ${node} --write PATTERN" instead.`,
      );
    case 'address':
      return new RegistryError(
        'forbidden',
        `The name ${node} is an IP address, so its token could change what Consul's clients register from that address. Rename the node, or run "chora-manifest nodes invite ${node}" on a member.`,
        { field: 'node' },
      );
    case 'other-name':
      return new RegistryError(
        'forbidden',
        `The invitation is for nodes named "${nodes}", and this node is named "${node}". Rename the node, or run "chora-manifest nodes invite ${node}" on a member.`,
        { field: 'node' },
      );
  }
}

function toRecord(invitation: StoredNodeInvitation): NodeInvitationRecord {
  const { hash, nodes, uses, used, createdBy, expiresAtMs } = invitation;
  return {
    id: invitationIdOf(hash),
    nodes,
    ...rightsOf(invitation),
    uses_left: uses - used,
    created_by: createdBy,
    expires_at: formatTimestamp(expiresAtMs),
  };
}
