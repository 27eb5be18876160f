import { environmentsOf } from '../../../shared/model/access/write-rights.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import type { Permissions } from '../operation-context.ts';
import type { Identity } from './identity.ts';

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
