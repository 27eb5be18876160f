/** This file has the work of the operations on Consul's sessions: it checks rights, and finds nodes and checks. */

import { randomUUID } from 'node:crypto';
import { nodeView, scopeOfNode } from '../../../shared/consul/node-view.ts';
import { parseTerms, type SessionBody } from '../../../shared/consul/session-body.ts';
import { outsideNode } from '../../../shared/model/access/node-errors.ts';
import type { CompatService } from '../../../shared/model/consul/compat-service.ts';
import { mayReadKey, mayWriteKey } from '../../../shared/model/keys/key-rights.ts';
import type {
  FoundSessions,
  SessionGuard,
  SessionRights,
  SessionService,
} from '../../../shared/model/keys/session-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { crossingToSession } from '../../../shared/replicated/access/node-limits.ts';
import { consulKey, nodeOf } from '../../../shared/replicated/consul/compat.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { KeyOperation } from '../../../shared/replicated/keys/keys.ts';
import type { Session, SessionCheck } from '../../../shared/replicated/keys/sessions.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { agentCheckId } from '../../../shared/replicated/nodes/nodes.ts';
import { creatorOf, type Identity, nodeLimitOfToken } from '../access/identity.ts';
import type { CompatOptions } from '../api-options.ts';
import { findNode, refuseSessionOfRival } from '../nodes/node-names.ts';
import type { Permissions, Services } from '../operation-context.ts';

export interface SessionInput extends SessionBody {
  /** The agent of the caller, within which the ids of checks are unique. */
  readonly agent: string;
  /** Whether `agent` is the node of a host agent, which has forwarded the request. */
  readonly isOfHostAgent?: boolean;
  /** The id of that host agent's `NodeClaim`. */
  readonly claim?: string | undefined;
}

/** @throws RegistryError `validation_error` if a value is not allowed, or if the node or a check is unknown */
export async function createSession(
  services: Services,
  input: SessionInput,
  options: ServedOptions,
  { identity }: Permissions,
): Promise<Session> {
  const { service, sessions, nodeId } = requireCompat(services);
  const asked = input.node || (input.isOfHostAgent ? input.agent : '');
  // `agent/self` of this member tells its callers this name, although they do not run where a node of that name is.
  const meansMember = asked === '' || (!input.isOfHostAgent && asked.toLowerCase() === nodeId.toLowerCase());
  const named = (meansMember && identity.node) || asked;
  const host = meansMember && !identity.node ? undefined : await findNode(service, named, options);
  if (host && named.toLowerCase() === input.agent.toLowerCase())
    refuseSessionOfRival(named, host, input.claim, identity);
  const terms = parseTerms(input, host !== undefined);
  const own = { id: randomUUID(), ...terms, creator: creatorOf(identity) };
  if (host) return sessions.create({ ...own, ...(await boundToNode(service, host, input.checkIds, options)) }, options);
  // A host agent whose node is not registered must get no session that would outlive its machine.
  const node = named || nodeId;
  const ownNames = input.isOfHostAgent ? [nodeId] : [nodeId, input.agent];
  const isOwnNode = ownNames.some((name) => name.toLowerCase() === node.toLowerCase());
  if (!isOwnNode) await requireNode(services, node, options);
  const agents = isOwnNode ? [input.agent] : [node.toLowerCase(), input.agent];
  const checks = await Promise.all(
    input.checkIds.filter((id) => id !== agentCheckId).map((id) => findCheck(service, agents, id, options)),
  );
  const nodeChecks = input.checkIds.filter((id) => id === agentCheckId);
  return sessions.create({ ...own, node, nodeChecks, checks }, options);
}

/** The checks of a node are bound to the node's own instance, so the session ends when its agent falls silent or leaves. */
async function boundToNode(
  service: CompatService,
  { registration }: Instance,
  checkIds: readonly string[],
  options: ServedOptions,
): Promise<Pick<Session, 'node' | 'nodeChecks' | 'checks'>> {
  const { name, id, compat } = registration;
  const node = compat ? nodeOf(compat.consul).name : '';
  const nodeChecks = checkIds.filter((check) => registration.checks?.some((each) => each.id === check));
  const checks = await Promise.all(
    checkIds.map((check) =>
      nodeChecks.includes(check) ? { name, id, check, shownId: check } : findCheck(service, [node], check, options),
    ),
  );
  return { node, nodeChecks, checks };
}

/** A client learns the name of its node from `agent/self` of any member, or from the catalog. */
async function requireNode(services: Services, node: string, options: ServedOptions): Promise<void> {
  const name = node.toLowerCase();
  const { service } = requireCompat(services);
  const { value } = await service.listing(scopeOfNode(name), nodeView(name), options);
  if (value.length > 0 || service.memberIds().some((id) => id.toLowerCase() === name)) return;
  throw new RegistryError(
    'validation_error',
    `Missing node registration for ${JSON.stringify(node.slice(0, 100))}. Omit Node, or name a member or a node of the catalog.`,
  );
}

async function findCheck(
  service: CompatService,
  agents: readonly string[],
  check: string,
  options: ServedOptions,
): Promise<SessionCheck> {
  for (const agent of agents) {
    const instance = await service.find(consulKey(agent, 'check', check), options);
    if (instance) return { name: instance.registration.name, id: instance.registration.id, check, shownId: check };
  }
  throw new RegistryError(
    'validation_error',
    `Missing check ${JSON.stringify(check.slice(0, 600))} registration. Register the check with its service first, from the same machine.`,
  );
}

/** @returns `null` if the session has ended */
export function renewSession(
  services: Services,
  id: string,
  options: ServedOptions,
  caller: Permissions,
): Promise<Session | null> {
  const guard: SessionGuard = (session, heldKeys) => {
    const crossing = crossingToSession(options.onNode, 'session', session);
    if (crossing) throw outsideNode(options.onNode, crossing);
    guardFor(caller, 'renew')(session, heldKeys);
  };
  return requireCompat(services).sessions.renew(id, guard, options);
}

export function destroySession(
  services: Services,
  id: string,
  options: ServedOptions,
  caller: Permissions,
): Promise<void> {
  return requireCompat(services).sessions.destroy(id, guardFor(caller, 'destroy'), options);
}

/** A list omits the sessions of other tokens, unless the caller could also find their ids in the locked keys. */
export async function readSessions(
  services: Services,
  query: { readonly id?: string; readonly node?: string },
  options: ServedOptions,
  caller: Permissions,
): Promise<FoundSessions> {
  const { admin, read_keys, write_keys } = caller.identity;
  if (!admin && !read_keys?.length && !write_keys?.length) {
    throw caller.refusalTo('read sessions, which needs a right on keys');
  }
  const found = await requireCompat(services).sessions.read(query, options);
  if (query.id !== undefined || mayReadKey(caller.identity, '')) return found;
  const own = creatorOf(caller.identity);
  return { ...found, sessions: found.sessions.filter(({ creator }) => creator === own) };
}

/** @throws RegistryError `forbidden` or `unauthorized` if a step locks a key with a session that the caller may not use */
export async function authorizeLocks(
  services: Services,
  steps: readonly KeyOperation[],
  options: ServedOptions,
  caller: Permissions,
): Promise<void> {
  if (caller.identity.admin) return;
  const ids = new Set(steps.flatMap((step) => (step.verb === 'lock' ? step.session : [])));
  const guard = guardFor(caller, 'lock a key with');
  await Promise.all([...ids].map((id) => requireCompat(services).sessions.authorize(id, guard, options)));
}

/**
 * Each locked key shows the id of its session to the readers of that key, so the id proves nothing. A caller other than the
 * creator needs the right to write all keys that the session holds, which lets a program keep its locks with a new token.
 * @param own the `creator` of the caller's sessions
 * @returns the end of the phrase "a session that", or `null` if the caller may use the session
 */
function obstacleTo(identity: Identity, own: string, { creator }: Session, heldKeys: Iterable<string>): string | null {
  if (identity.admin || creator === own) return null;
  let holdsKeys = false;
  for (const key of heldKeys) {
    if (!mayWriteKey(identity, key)) return 'locks keys of other prefixes';
    holdsKeys = true;
  }
  return holdsKeys ? null : 'another token has created';
}

function guardFor(caller: Permissions, action: 'renew' | 'destroy' | 'lock a key with'): SessionGuard {
  return (session, heldKeys) => {
    const obstacle = obstacleTo(caller.identity, creatorOf(caller.identity), session, heldKeys);
    if (obstacle) throw caller.refusalTo(`${action} a session that ${obstacle}`);
  };
}

/** Makes the checks of `destroySession` without destroying a session. */
export function sessionRightsOf(sessions: SessionService, identity: Identity): (session: Session) => SessionRights {
  const [own, limit] = [creatorOf(identity), nodeLimitOfToken(identity)];
  const writesKeys = identity.admin || Boolean(identity.write_keys?.length);
  return (session) => {
    const IsOfOtherNode = crossingToSession(limit, 'session', session) !== null;
    const MayEnd = writesKeys && !IsOfOtherNode && !obstacleTo(identity, own, session, sessions.heldKeys(session.id));
    return { MayEnd, IsOfOtherNode };
  };
}

function requireCompat({ compat }: Services): CompatOptions & { readonly sessions: SessionService } {
  if (compat?.sessions) return compat as CompatOptions & { readonly sessions: SessionService };
  throw new RegistryError('not_found', 'A gateway has no sessions. Send the request to a member.');
}
