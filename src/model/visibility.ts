/**
 * Each lookup has a visibility: a fixed test on the service and the environment of an instance (docs/environments.md). A
 * member derives it from the request and its token. It is plain data, because caches use its JSON as a key.
 */

import { allEnvironments, baseOf, isFurther, matchesEnvironment } from './environment-names.ts';

export interface Visibility {
  /** The further environments that the lookup names, with their bases. Each can have one `*`, and `*` alone names all. */
  readonly named: readonly string[];
}

/** A lookup that names no further environment sees the standard ones, and the instances without an environment. */
export const defaultVisibility: Visibility = { named: [] };

export function showsEnvironment({ named }: Visibility, environment: string | undefined): boolean {
  if (!isFurther(environment)) return true;
  return named.some((each) => each === allEnvironments || matchesEnvironment(each, environment as string));
}

/** Adds environments and their bases to a visibility. */
export function naming(visibility: Visibility, environments: readonly string[]): Visibility {
  const bases = environments.flatMap((each) => baseOf(each) ?? []);
  return { ...visibility, named: [...new Set([...visibility.named, ...environments, ...bases])].sort() };
}
