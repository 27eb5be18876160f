/**
 * Decides whether a command reaches beyond the node of its caller. The state machine does this, so that no other write
 * can come between the check and the change.
 */

import {
  crossingTo,
  crossingToSession,
  type NodeCrossing,
  type NodeLimit,
  owningNodeOf,
  owningNodeOfSession,
} from '../../shared/replicated/access/node-limits.ts';
import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type { KeyEntry, KeyOperation } from '../../shared/replicated/keys/keys.ts';
import { isOnTree, isWrite } from '../../shared/replicated/keys/transactions.ts';
import type { Command, RegisterCommand, SetMaintenanceCommand } from '../../shared/replicated/machine.ts';
import { nodeNameOf, silentSince, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import { isHosted } from '../../shared/replicated/owners.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';
import { nodeNamed } from './catalog/node-instances.ts';
import type { InstanceDrains } from './drains/instance-drains.ts';
import type { KeyStore } from './keys/key-store.ts';
import type { Elections } from './locks/elections.ts';
import type { Locks } from './locks/locks.ts';
import type { ReadonlySessionTable } from './locks/session-table.ts';
import type { Tombstones } from './memories.ts';
import type { ReadonlyCopies } from './sources/copies.ts';
import { type Holder, yieldsToCommand } from './yielding-previews.ts';

interface State {
  readonly position: { readonly has: Capabilities };
  readonly catalog: ReadonlyCatalog;
  readonly copies: ReadonlyCopies;
  readonly tombstones: Pick<Tombstones, 'find'>;
  readonly drains: Pick<InstanceDrains, 'related'>;
  readonly elections: Pick<Elections, 'handoversOf'>;
  readonly keys: Pick<KeyStore, 'select'>;
  readonly locks: Pick<Locks, 'claims' | 'sessions'>;
}

/** Whether a command that an agent has forwarded must carry the agent's node, if the token belongs to no node. */
export function carriesAgentNode(command: Command, { node, hasOwnToken }: NodeLimit): boolean {
  // A session that is created for the agent's own node belongs to that node, whichever token creates it.
  if (command.type === 'create-session') return !hasOwnToken || command.session.node.toLowerCase() === node;
  if (sessionsUsedBy(command).length > 0) return !hasOwnToken;
  return command.type === 'register' || command.type === 'deregister' || command.type === 'set-check';
}

/** Returns the ids of the sessions that the command ends, or with which it locks or unlocks a key. */
function sessionsUsedBy(command: Command): string[] {
  if (command.type === 'destroy-session') return [command.id];
  if (command.type !== 'transact-keys') return [];
  return command.operations.flatMap((step) => (step.verb === 'lock' || step.verb === 'unlock' ? step.session : []));
}

/** Returns the part of the limit that the state machine needs to judge this command. */
export function limitInLog({ type }: Command, { node, isOfToken, creator }: NodeLimit): NodeLimit {
  const canReachSession = type === 'destroy-session' || type === 'transact-keys';
  return { node, isOfToken, ...(canReachSession && creator && { creator }) };
}

/** Applies the rule for the requests that the agent of `node` has forwarded. */
function crossingToLiveNode(
  command: Command,
  node: string,
  catalog: ReadonlyCatalog,
  sessions: ReadonlySessionTable,
  has: Capabilities,
): NodeCrossing | null {
  return firstOf(nodesChangedBy(command, catalog, sessions, has), (other) => {
    if (other === undefined || other.toLowerCase() === node) return null;
    const holder = nodeNamed(catalog, other);
    const isAlive = holder && isHosted(holder.registration) && silentSince(holder) === undefined;
    return isAlive ? { subject: 'node', node: other } : null;
  });
}

function nodesChangedBy(
  command: Command,
  catalog: ReadonlyCatalog,
  sessions: ReadonlySessionTable,
  has: Capabilities,
): (string | undefined)[] {
  const nodesOf = (each: Registration | undefined) =>
    each ? [standsForNodes(each.name) ? nodeNameOf(each) : undefined, owningNodeOf(each)] : [];
  const nodesOfListed = ({ name, id }: InstanceKey) => {
    const listed = catalog.registrationOf(name, id);
    return yieldsToCommand(listed, command, has) ? [] : nodesOf(listed);
  };
  switch (command.type) {
    case 'register':
      return [...nodesOfListed(command.registration), ...nodesOf(unpackRegistration(command.registration))];
    case 'deregister':
    case 'set-check':
      return nodesOfListed(command);
    case 'create-session':
      return [command.session.node];
    default:
      return sessionsUsedBy(command).map((id) => {
        const lease = sessions.find(id);
        return lease && owningNodeOfSession(lease.session);
      });
  }
}

/** This class has no state of its own. */
export class NodeBoundary {
  readonly #state: State;

  constructor(state: State) {
    this.#state = state;
  }

  crossingOf(command: Command, limit: NodeLimit): NodeCrossing | null {
    const { catalog, locks, elections, position } = this.#state;
    if (!limit.isOfToken) return crossingToLiveNode(command, limit.node, catalog, locks.sessions, position.has);
    switch (command.type) {
      case 'register':
        return this.#ofRegistration(command, limit);
      case 'deregister':
      case 'set-check':
        return this.#ofInstance(command, limit);
      case 'resign':
        return (
          this.#ofInstance(command, limit) ??
          firstOf(elections.handoversOf(command), ({ node }) => crossingTo(limit, 'instance', node))
        );
      case 'set-maintenance':
        return this.#ofInstance(command, limit) ?? this.#ofRun(command, limit);
      case 'set-node-maintenance':
        return crossingTo(limit, 'node', command.node);
      case 'create-session':
        return crossingTo(limit, 'session', command.session.node);
      case 'destroy-session':
        return this.#ofSession(command.id, 'session', limit);
      case 'transact-keys':
        return firstOf(command.operations, (step) => this.#ofStep(step, limit));
      case 'claim-lock':
      case 'release-claim':
        // The secret id is enough for a claim of no node, so that a program keeps its lock when it gets a node's token.
        return crossingTo(limit, 'lock', locks.claims.find(command)?.node ?? limit.node);
      case 'revoke-lock': {
        const holder = locks.claims.firstOf(command);
        return holder ? crossingTo(limit, 'lock', holder.node) : null;
      }
      default:
        // A command without a rule here is closed to the tokens of nodes.
        return { subject: 'instance', node: null };
    }
  }

  #ofRegistration(command: RegisterCommand, limit: NodeLimit): NodeCrossing | null {
    const registration = unpackRegistration(command.registration);
    const { name, id } = registration;
    const crossing =
      crossingTo(limit, 'instance', owningNodeOf(registration)) ??
      crossingTo(limit, 'instance', nodeNameOf(registration) ?? limit.node);
    if (crossing) return crossing;
    const { catalog, copies, tombstones, elections, position } = this.#state;
    const listed = catalog.registrationOf(name, id);
    // An agent's ids follow from the name of its node, so nobody can block them by registering them first.
    if (isHosted(registration)) return listed && isHosted(listed) ? this.#ofInstance(listed, limit) : null;
    if (standsForNodes(name)) return { subject: 'instance', node: null };
    const yields = (holder: Holder | undefined): boolean => yieldsToCommand(holder, command, position.has);
    // The id stays with its node during a handover, so that the former leader can confirm that it has stopped.
    const handovers = elections.handoversOf(registration).filter((each) => !yields(each));
    const ofHandover = firstOf(handovers, ({ node }) => crossingTo(limit, 'instance', node ?? limit.node));
    if (ofHandover) return ofHandover;
    const [holder, tombstone] = [listed ?? copies.find(name, id)?.registration, tombstones.find(name, id)];
    if (yields(holder ?? tombstone?.drain ?? tombstone?.kept)) return null;
    // A program of no node can restart with the token of its node, and then gets its drain back.
    const isTaken = holder ?? tombstone?.node;
    return isTaken ? this.#ofInstance(registration, limit) : null;
  }

  /** A removed instance counts while its drain lasts. */
  #ofInstance({ name, id }: InstanceKey, limit: NodeLimit): NodeCrossing | null {
    const { catalog, copies, tombstones } = this.#state;
    const listed = catalog.registrationOf(name, id) ?? copies.find(name, id)?.registration;
    if (listed) return crossingTo(limit, 'instance', owningNodeOf(listed));
    const removed = tombstones.find(name, id);
    return removed && (removed.drain || removed.kept) ? crossingTo(limit, 'instance', removed.node) : null;
  }

  /** A command with a run can reach the instance that has this run, whichever id the command names. */
  #ofRun({ name, run }: SetMaintenanceCommand, limit: NodeLimit): NodeCrossing | null {
    if (!run) return null;
    const held = this.#state.drains.related.heldByRun(name, run.id);
    return firstOf(held, (instance) => this.#ofInstance(instance, limit));
  }

  #ofSession(id: string, subject: NodeCrossing['subject'], limit: NodeLimit): NodeCrossing | null {
    const lease = this.#state.locks.sessions.find(id);
    return lease ? crossingToSession(limit, subject, lease.session) : null;
  }

  #ofStep(step: KeyOperation, limit: NodeLimit): NodeCrossing | null {
    if (step.verb === 'lock' || step.verb === 'unlock') return this.#ofSession(step.session, 'session', limit);
    if (!isWrite(step)) return null;
    // A comparison that fails changes nothing, and its client expects `false` and no error.
    const isChanged = ({ modifyIndex }: KeyEntry): boolean =>
      (step.verb !== 'cas' && step.verb !== 'delete-cas') || step.index === modifyIndex;
    return firstOf(this.#state.keys.select({ key: step.key, isPrefix: isOnTree(step) }), (entry) =>
      entry.session !== undefined && isChanged(entry) ? this.#ofSession(entry.session, 'lock', limit) : null,
    );
  }
}

function firstOf<T>(items: readonly T[], crossingOf: (item: T) => NodeCrossing | null): NodeCrossing | null {
  for (const item of items) {
    const crossing = crossingOf(item);
    if (crossing) return crossing;
  }
  return null;
}
