/** Says what a limited reader may see (docs/access.md). A limited reader is a token or a JWT with `read_services`. */

import { baseOf, matchesEnvironment } from '../environment-names.ts';
import { membersService } from '../members-service.ts';
import { standsForNodes } from '../nodes/nodes.ts';
import { matchesPattern, type Rights } from './tokens.ts';

/** The right to read some services in some environments. */
export interface ReadGrant {
  /** The names of the services. Each name can have one `*`. */
  readonly services: readonly string[];
  /** If present, the grant covers only these environments, their bases, and instances without an environment. */
  readonly environments?: readonly string[] | undefined;
}

/** A limit is plain data, because caches use its JSON as a key. */
export interface ReadLimit {
  /** A token has one grant, and a JWT has one for each of its rules. */
  readonly grants: readonly ReadGrant[];
  /** The id of the instance that stands for the node of the token, if the token belongs to a node. */
  readonly nodeId?: string | undefined;
}

/** A program may read what it may write, so the grant has the patterns of both rights. */
export function readGrantOf({
  read_services = [],
  write,
  environments,
}: Pick<Rights, 'read_services' | 'write' | 'environments'>): ReadGrant {
  return { services: [...new Set([...read_services, ...write])], ...(environments && { environments }) };
}

/** Whether the reader may ask for a service by its name. The result does not depend on the state of the registry. */
export function mayLookUp(limit: ReadLimit, service: string): boolean {
  return isAlwaysSeen(limit, service) || limit.grants.some((grant) => covers(grant, service));
}

/** Tests what the instances of one profile have in common. The limit of a node also needs `seesOwn`. */
export function seesShared(limit: ReadLimit, service: string, environment: string | undefined): boolean {
  return isAlwaysSeen(limit, service) || limit.grants.some((grant) => shows(grant, service, environment));
}

/** Hides the other nodes from the token of a node, unless a pattern covers them. Every other instance passes. */
export function seesOwn(limit: ReadLimit, service: string, id: string, environment: string | undefined): boolean {
  if (limit.nodeId === undefined || !standsForNodes(service) || id === limit.nodeId) return true;
  return limit.grants.some((grant) => shows(grant, service, environment));
}

/** Clients find the members under the service `manifest`, and a host needs the record of its own node. */
function isAlwaysSeen({ nodeId }: ReadLimit, service: string): boolean {
  return service === membersService || (nodeId !== undefined && standsForNodes(service));
}

export function covers({ services }: ReadGrant, service: string): boolean {
  return services.some((pattern) => matchesPattern(pattern, service));
}

function shows(grant: ReadGrant, service: string, environment: string | undefined): boolean {
  if (!covers(grant, service)) return false;
  if (grant.environments === undefined || environment === undefined) return true;
  return grant.environments.some(
    (each) => matchesEnvironment(each, environment) || matchesEnvironment(baseOf(each) ?? each, environment),
  );
}
