/** Says what a caller may change. Members and host agents apply the same rules. */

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

function matches(patterns: Rights['write'], service: string): boolean {
  for (const pattern of patterns) if (matchesPattern(pattern, service)) return true;
  return false;
}
