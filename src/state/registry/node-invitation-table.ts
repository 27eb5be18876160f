import {
  type Enrolment,
  type EnrolmentRefusal,
  endOfInvitation,
  invitationIdOf,
  isEnrolledToken,
  type StoredNodeInvitation,
} from '../../shared/replicated/access/node-invitations.ts';
import { isTokenOfNode, matchesPattern, rightsOf, type StoredToken } from '../../shared/replicated/access/tokens.ts';
import type { CommandResult, InviteNodesCommand, NodeInvitationCommand } from '../../shared/replicated/machine.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';
import type { ReadonlySessionTable } from './locks/session-table.ts';
import type { TokenTable } from './token-table.ts';

/** A new invitation replaces the oldest invitation that has ended, once the table has this many. */
export const maxNodeInvitations = 1_000;

/** The name of a node has no colon, so it cannot be an IPv6 address. */
const ipv4Address = /^\d+(\.\d+){3}$/;

/** The invitations for hosts in the replicated state. The stored objects are immutable. */
export class NodeInvitationTable {
  /** The invitations in the order of their creation. */
  readonly #byId = new Map<string, StoredNodeInvitation>();
  readonly #tokens: TokenTable;
  readonly #catalog: ReadonlyCatalog;
  readonly #sessions: ReadonlySessionTable;

  constructor(tokens: TokenTable, catalog: ReadonlyCatalog, sessions: ReadonlySessionTable) {
    this.#tokens = tokens;
    this.#catalog = catalog;
    this.#sessions = sessions;
  }

  restore(invitations: readonly StoredNodeInvitation[]): void {
    for (const invitation of invitations) this.#set(invitation);
  }

  find(id: string): StoredNodeInvitation | undefined {
    return this.#byId.get(id);
  }

  all(): readonly StoredNodeInvitation[] {
    return [...this.#byId.values()];
  }

  /** Returns the token that an earlier attempt of the same host has created. */
  tokenOf({ hash, node }: Enrolment): StoredToken | undefined {
    const token = this.#tokens.find(hash);
    return token && isTokenOfNode(token, node) ? token : undefined;
  }

  /** Returns the invitation if it admits a new host, and otherwise the reason for the refusal. */
  judge({ invitation: hash, node }: Enrolment, wallMs: number): StoredNodeInvitation | EnrolmentRefusal {
    const invitation = this.find(invitationIdOf(hash));
    if (invitation?.hash !== hash) return 'unknown';
    const end = endOfInvitation(invitation, wallMs);
    if (end) return end;
    if (!matchesPattern(invitation.nodes.toLowerCase(), node.toLowerCase())) return 'other-name';
    if (ipv4Address.test(node) && invitation.nodes !== node) return 'address';
    if (this.#tokens.ofNode(node).some((token) => !token.wasNodeRemoved)) return 'has-token';
    return this.#ownsAnything(node.toLowerCase()) ? 'has-node' : invitation;
  }

  /** A silent node counts too, because it may only be rebooting. The copies of a source belong to no node. */
  #ownsAnything(node: string): boolean {
    return this.#catalog.owners.has(node) || this.#sessions.owners.has(node);
  }

  execute(command: NodeInvitationCommand, wallMs: number): CommandResult {
    if (command.type === 'invite-nodes') return this.#create(command, wallMs);
    if (command.type === 'enrol-node') return this.#enrol(command, command.actor, wallMs);
    const invitation = this.find(command.id);
    if (invitation) this.#set({ ...invitation, end: 'revoked' });
    return { type: 'node-invitation', outcome: invitation ? 'done' : 'unknown' };
  }

  /** The host can return with its token, until another host enrols under its name. */
  nodeRemoved(node: string): void {
    for (const token of this.#tokens.ofNode(node).filter(isEnrolledToken)) this.#tokens.noteRemovedNode(token);
  }

  /** Ends the tokens that were enrolled for a node which the registry has removed. */
  endTokensOf(node: string, actor: string | undefined, wallMs: number): void {
    for (const { name, wasNodeRemoved } of this.#tokens.ofNode(node)) {
      if (wasNodeRemoved) this.#tokens.execute({ type: 'delete-token', name, actor }, wallMs);
    }
  }

  /** Ends the invitations whose creator is no admin any more. They stay ended if that token becomes an admin again. */
  endOrphans(): void {
    for (const invitation of this.#byId.values()) {
      if (!invitation.end && this.#isOrphan(invitation.creatorHash)) this.#set({ ...invitation, end: 'orphaned' });
    }
  }

  #isOrphan(creatorHash: string | undefined): boolean {
    return creatorHash !== undefined && !this.#tokens.find(creatorHash)?.admin;
  }

  #create(command: InviteNodesCommand, wallMs: number): CommandResult {
    const { hash, nodes, uses, ca, creatorHash, secrets, validMs, actor = '' } = command;
    if (this.#byId.has(invitationIdOf(hash))) return { type: 'node-invitation', outcome: 'done' };
    if (this.#isOrphan(creatorHash)) return { type: 'node-invitation', outcome: 'orphaned' };
    if (this.#byId.size >= maxNodeInvitations) {
      const ended = this.all().find((each) => endOfInvitation(each, wallMs));
      if (!ended) return { type: 'node-invitation', outcome: 'full' };
      this.#byId.delete(invitationIdOf(ended.hash));
    }
    const offer = { hash, nodes, uses, ...rightsOf(command), ...(ca && { ca }), ...(creatorHash && { creatorHash }) };
    this.#set({ ...offer, secrets, createdBy: actor, expiresAtMs: wallMs + validMs, used: 0 });
    return { type: 'node-invitation', outcome: 'done' };
  }

  #enrol(enrolment: Enrolment, actor: string | undefined, wallMs: number): CommandResult {
    const token = this.tokenOf(enrolment);
    if (token) return { type: 'token', outcome: 'done', token };
    const invitation = this.judge(enrolment, wallMs);
    if (typeof invitation === 'string') return { type: 'node-invitation', outcome: invitation };
    const { hash, node } = enrolment;
    // A hash that is in use makes the enrolment fail, which must not end the token of the former host.
    if (!this.#tokens.find(hash)) this.endTokensOf(node, actor, wallMs);
    const name = this.#freeTokenName(enrolment.name);
    const rights = { ...rightsOf(invitation), node };
    const result = this.#tokens.execute({ type: 'create-token', name, hash, ...rights, validMs: null, actor }, wallMs);
    if (this.tokenOf(enrolment)) this.#set({ ...invitation, used: invitation.used + 1 });
    return result;
  }

  /** A token keeps its name when it moves to another node. The cut leaves room for the number in a long name. */
  #freeTokenName(wanted: string): string {
    let name = wanted;
    for (let number = 2; this.#tokens.named(name); number++) name = `${wanted.slice(0, 58)}-${number}`;
    return name;
  }

  #set(invitation: StoredNodeInvitation): void {
    this.#byId.set(invitationIdOf(invitation.hash), invitation);
  }
}

export type ReadonlyNodeInvitations = Pick<NodeInvitationTable, 'find' | 'all' | 'tokenOf' | 'judge'>;
