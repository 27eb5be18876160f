import { standsForNodes } from '../../model/nodes/nodes.ts';
import type { ServedOptions } from '../../model/service.ts';
import { matchesPattern, type Rights } from '../../model/tokens.ts';
import type { Permissions } from '../operation-context.ts';
import type { Identity } from './identity.ts';

/** The token of a node needs no pattern for the node's own instance. The registry keeps it away from other nodes. */
export function mayChange({ admin, grants, write, node }: Identity, service: string): boolean {
  if (admin || (node && standsForNodes(service))) return true;
  return grants ? grants.some((grant) => matches(grant.write, service)) : matches(write, service);
}

/**
 * Returns the environments in which an identity may change a service, or `undefined` for all environments.
 * @param service if it is unknown, the result has only the environments that every limited grant allows
 */
export function environmentsOf(
  { admin, grants, environments, node }: Identity,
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

/** Returns the environments in which an identity may change at least one service, or `undefined` for all environments. */
export function environmentsOfAnyService({ admin, grants, environments }: Identity): readonly string[] | undefined {
  if (admin) return undefined;
  if (!grants) return environments;
  const writing = grants.filter(({ write }) => write.length > 0);
  if (writing.some((grant) => !grant.environments)) return undefined;
  return [...new Set(writing.flatMap((grant) => grant.environments ?? []))];
}

/** Returns the `name` of a request, which for a write is its service. The request is not validated yet. */
export function nameIn(target: unknown): string | undefined {
  const name = (target as { readonly name?: unknown } | null | undefined)?.name;
  return typeof name === 'string' ? name : undefined;
}

/** Whether the environments of an identity depend on the service. They never apply to the node of a node's token. */
export function variesByService({ grants, node, environments }: Identity): boolean {
  return Boolean(grants ?? (node && environments));
}

/** Splits a batch into parts for whose services the caller has the same environments, each with its own options. */
export function byEnvironments<T>(
  targets: readonly T[],
  options: ServedOptions,
  caller: Permissions,
): { readonly targets: readonly T[]; readonly options: ServedOptions }[] {
  if (!variesByService(caller.identity) || targets.length === 0) return [{ targets, options }];
  const parts = new Map<string | undefined, { targets: T[]; options: ServedOptions }>();
  for (const target of targets) {
    const environments = environmentsOf(caller.identity, nameIn(target));
    const key = environments && JSON.stringify(environments);
    const part = parts.get(key) ?? { targets: [], options: { ...options, environments } };
    part.targets.push(target);
    parts.set(key, part);
  }
  return [...parts.values()];
}

function matches(patterns: Rights['write'], service: string): boolean {
  for (const pattern of patterns) if (matchesPattern(pattern, service)) return true;
  return false;
}
