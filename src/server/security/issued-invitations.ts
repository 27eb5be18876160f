import { randomBytes } from 'node:crypto';
import type { Logger } from 'pino';
import type { InvitationOutcome, Invitations } from '../../consensus/transport/tls/invitations.ts';
import type { AuditService } from '../../shared/model/access/audit-service.ts';
import { type InvitationList, type InvitationRecord, invitationTarget } from '../../shared/model/access/invitations.ts';
import type { TokenService } from '../../shared/model/access/token-service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { Identity } from '../api/access/identity.ts';
import type { MemberOptions } from '../config/options.ts';

/** What an invitation offers to a new member. */
export type Offer = Pick<InvitationRecord, 'node' | 'role' | 'replaces'> & { readonly validMs: number };

export interface Issued {
  readonly token: string;
  readonly record: InvitationRecord;
  readonly creator: Identity;
}

/** The parts of a member that its invitations need. */
export interface InvitingMember {
  readonly registry: { readonly tokens: Pick<TokenService, 'find' | 'catchUp'> };
  readonly audit: Pick<AuditService, 'record'>;
}

type Names = Pick<MemberOptions, 'nodeId' | 'clusterId'>;

/**
 * Ties each invitation of a member to the identity that created it. An invitation leads to the cluster secret, so it
 * must not outlive the right with which it was created.
 */
export class IssuedInvitations {
  readonly #invitations: Invitations;
  readonly #member: InvitingMember;
  readonly #names: Names;
  readonly #logger: Logger;
  #issued: readonly Issued[] = [];

  constructor(invitations: Invitations, member: InvitingMember, names: Names, logger: Logger) {
    this.#invitations = invitations;
    this.#member = member;
    this.#names = names;
    this.#logger = logger;
  }

  create(secret: string, offer: Offer, creator: Identity, admit: (request: unknown) => { nodeId: string }): Issued {
    const { validMs, ...offered } = offer;
    const expiresAtMs = Math.min(Date.now() + validMs, creator.expiresAtMs ?? Number.POSITIVE_INFINITY);
    const id = randomBytes(6).toString('hex');
    const record = { id, ...offered, created_by: creator.name, expires_at: formatTimestamp(expiresAtMs) };
    const admitWhileValid = (request: unknown) => {
      const end = this.#endOf(creator);
      if (end === null) return admit(request);
      this.#invitations.revoke(token);
      throw new RegistryError(
        'unauthorized',
        `The invitation has ended, because the token that created it ${end}. Create a new invitation.`,
      );
    };
    const token = this.#invitations.create(secret, this.#names.clusterId, validMs, admitWhileValid, {
      name: offer.node,
      prepare: () => this.#catchUpFor(creator),
      report: (address, outcome) => this.#audit(record, address, outcome),
    });
    const issued = { token, record, creator };
    this.#issued = [...this.#open(), issued];
    return issued;
  }

  /** Works without a leader, too. The list can then include an invitation whose token was deleted. */
  async list(): Promise<InvitationList> {
    await Promise.allSettled(this.#open().map(({ creator }) => this.#catchUpFor(creator)));
    for (const { token, record, creator } of this.#open()) {
      if (this.#endOf(creator) === null) continue;
      // An issuer can publish a withdrawn key again. An invitation that the list has omitted must stay unusable.
      this.#invitations.revoke(token);
      this.#logger.info({ invitation: record.id, by: creator.name }, 'an invitation has ended with its token');
    }
    return { member: this.#names.nodeId, invitations: this.#open().map(({ record }) => record) };
  }

  /** @throws RegistryError `not_found` */
  revoke(id: string): void {
    const found = this.#open().find(({ record }) => record.id === id);
    if (!found) {
      throw new RegistryError(
        'not_found',
        `${this.#names.nodeId} has no open invitation with this id. "chora-manifest member invitations" lists the invitations of all members.`,
      );
    }
    this.#invitations.revoke(found.token);
  }

  /**
   * The use of an invitation does not pass the pipeline of the APIs, which audits all other admin operations. An
   * invitation that was already used or revoked leaves no entry, because it fails in the TLS handshake.
   */
  #audit(
    { id, node, replaces, created_by }: InvitationRecord,
    address: string,
    outcome: InvitationOutcome,
  ): Promise<void> {
    const error = 'error' in outcome ? codeOf(outcome.error) : undefined;
    // The new member can choose another name than the reserved one.
    const name = 'granted' in outcome && 'nodeId' in outcome.granted ? outcome.granted.nodeId : node;
    const note = {
      operation: 'use-invitation',
      target: invitationTarget(String(name), id, replaces),
      identity: created_by,
      address,
      result: error === undefined ? 'done' : error === 'unauthorized' ? 'refused' : 'failed',
      error,
    } as const;
    this.#logger.info(note, 'audit');
    // A failed attempt leaves the invitation open and can be repeated at will, so equal failures are combined like reads.
    return this.#member.audit.record(note, error !== undefined);
  }

  #open(): readonly Issued[] {
    return this.#issued.filter(({ token }) => this.#invitations.isOpen(token));
  }

  /** A member that is cut off may not know that a token was deleted. Other identities are not in the replicated state. */
  async #catchUpFor({ hash }: Identity): Promise<void> {
    if (hash === undefined) return;
    await this.#member.registry.tokens.catchUp().catch(() => {
      throw new RegistryError(
        'service_unavailable',
        `${this.#names.nodeId} cannot reach a leader, so it cannot check the token that created the invitation. Run "chora-manifest status", and try again.`,
      );
    });
  }

  /**
   * Says how an identity has ended, or returns `null`. Unlike `Access.endOf`, this does not count as a use of the token.
   */
  #endOf({ hash, expiresAtMs, isWithdrawn }: Identity): string | null {
    if (hash !== undefined && !this.#member.registry.tokens.find(hash)) return 'was deleted';
    if (hash !== undefined && !this.#member.registry.tokens.find(hash)?.admin) return 'is no admin any more';
    if (expiresAtMs !== null && Date.now() >= expiresAtMs) return 'has expired';
    return isWithdrawn?.() ? 'was signed with a key that its issuer has withdrawn' : null;
  }
}

const codeOf = (error: Error) => (error instanceof RegistryError ? error.code : 'validation_error');
