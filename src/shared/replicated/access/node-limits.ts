/** Says which node an instance belongs to, and how a caller can be limited to a node (docs/access.md). */

import type { Session } from '../keys/sessions.ts';
import type { Command } from '../machine.ts';
import { nodeKey, standsForNodes } from '../nodes/nodes.ts';
import type { InstanceRecord, Registration } from '../records.ts';

export interface NodeLimit {
  /** The name of the caller's node, in lower case. */
  readonly node: string;
  /**
   * If true, the caller's token belongs to the node, and changes nothing else. If false, the node's agent has forwarded
   * the request, which only must not add, remove or replace what belongs to another live node.
   */
  readonly isOfToken: boolean;
  /** The `creator` of the sessions that the caller's token creates, if that token belongs to the node. */
  readonly creator?: string;
  /** Whether the caller of an agent has sent a valid token of its own. The log does not store this. */
  readonly hasOwnToken?: boolean;
}

/** The part of a command that limits it to a node. It needs feature level 11. */
export interface NodeLimited {
  readonly onNode?: NodeLimit | undefined;
}

/** What a write would touch beyond the node of its caller. */
export interface NodeCrossing {
  readonly subject: 'instance' | 'node' | 'session' | 'lock';
  /** The node to which the subject belongs; `null` if it belongs to none. */
  readonly node: string | null;
}

/**
 * The key of the metadata that names the node of an instance which a program has registered itself, with the token of
 * that node. It differs from `nodeKey`, because no agent checks such an instance or drains it with its node.
 */
export const owningNodeKey = 'manifest_owner_node';

/** Returns the node whose token may change the instance, in lower case. */
export function owningNodeOf({
  metadata,
  compat,
  source,
}: Pick<Registration, 'metadata' | 'compat' | 'source'>): string | undefined {
  const node = compat ? compat.consul.agent : metadata[owningNodeKey];
  return source === undefined && typeof node === 'string' && node !== '' ? node.toLowerCase() : undefined;
}

/** Applies `owningNodeOf` to a record, which has no `compat`, and names the node of a host agent in its metadata instead. */
export function owningNodeOfRecord({ metadata, source }: InstanceRecord): string | undefined {
  return owningNodeOf({ metadata: { [owningNodeKey]: metadata[nodeKey], ...metadata }, source });
}

/**
 * Returns the node whose token may use the session, in lower case. The session's `node` alone does not tell, because the
 * clients without an agent get the name of a member there, and a host can have the same name.
 */
export function owningNodeOfSession({ node, isOfNode, checks }: Session): string | undefined {
  return isOfNode || checks.some(({ name }) => standsForNodes(name)) ? node.toLowerCase() : undefined;
}

/** Returns `null` unless the caller's token belongs to a node, and `owner` is another node or none. */
export function crossingTo(
  limit: NodeLimit | undefined,
  subject: NodeCrossing['subject'],
  owner: string | undefined,
): NodeCrossing | null {
  return limit?.isOfToken && owner?.toLowerCase() !== limit.node ? { subject, node: owner ?? null } : null;
}

/** A token also keeps the sessions that it created in the name of its node before it was limited to that node. */
export function crossingToSession(
  limit: NodeLimit | undefined,
  subject: NodeCrossing['subject'],
  session: Session,
): NodeCrossing | null {
  const isCreator = session.creator !== '' && session.creator === limit?.creator;
  return crossingTo(limit, subject, isCreator ? session.node.toLowerCase() : owningNodeOfSession(session));
}

export function nodeLimitOf(command: Command): NodeLimit | undefined {
  return (command as NodeLimited).onNode;
}
