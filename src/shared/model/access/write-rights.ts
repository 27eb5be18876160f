/** Says what a caller may change. Members, host agents and the web UI apply the same rules. */

import { coversEnvironment } from '../../replicated/access/environments.ts';
import { crossingTo, type NodeLimit } from '../../replicated/access/node-limits.ts';
import { matchesPattern, type Rights } from '../../replicated/access/tokens.ts';
import { standsForNodes } from '../../replicated/nodes/nodes.ts';
import type { IdentityRecord } from './token-service.ts';

type WriteRights = Pick<IdentityRecord, 'admin' | 'write' | 'environments' | 'grants' | 'node'>;

/** The token of a node needs no pattern for the node's own instance. The registry keeps it away from other nodes. */
export function mayChange({ admin, grants, write, node }: WriteRights, service: string): boolean {
  if (admin || (node && standsForNodes(service))) return true;
  return grants ? grants.some((grant) => matches(grant.write, service)) : matches(write, service);
}

/**
 * Returns the environments in which an identity may change a service, or `undefined` for all environments.
 * @param service if it is unknown, the result has only the environments that every limited grant allows
 */
export function environmentsOf(
  { admin, grants, environments, node }: WriteRights,
  service: string | undefined,
): readonly string[] | undefined {
  if (admin || (node && standsForNodes(service))) return undefined;
  if (!grants) return environments;
  if (service === undefined) {
    const lists = grants.flatMap((grant) => (grant.environments ? [grant.environments] : []));
    return lists[0]?.filter((environment) => lists.every((list) => list.includes(environment)));
  }
  const matching = grants.filter((grant) => matches(grant.write, service));
  if (matching.some((grant) => !grant.environments)) return undefined;
  return [...new Set(matching.flatMap((grant) => grant.environments ?? []))];
}

/** Returns the limit of a token that belongs to a node. */
export function limitOfToken({ node }: Pick<Rights, 'node'>): NodeLimit | undefined {
  return node === undefined ? undefined : { node: node.toLowerCase(), isOfToken: true };
}

/** The limit of a caller that forbids a change. */
export type Obstacle = 'service' | 'environment' | 'node';

/**
 * Returns what keeps a caller from changing an instance, a lock or an expected number, or `null` if nothing does. A
 * member makes these three checks at different stages of a write, the last two in the state machine.
 * @param name the name of the service or the lock
 * @param node the node to which the subject belongs, if it has one
 */
export function obstacleFor(
  rights: WriteRights,
  name: string,
  environment: string | undefined,
  node?: string,
): Obstacle | null {
  if (!mayChange(rights, name)) return 'service';
  const environments = environmentsOf(rights, name);
  if (environments && !coversEnvironment(environments, environment)) return 'environment';
  return crossingTo(limitOfToken(rights), 'instance', node) && 'node';
}

function matches(patterns: Rights['write'], service: string): boolean {
  for (const pattern of patterns) if (matchesPattern(pattern, service)) return true;
  return false;
}
