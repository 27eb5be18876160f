/**
 * Decides which instances of a service a caller in an environment reaches (docs/environments.md). The clients and the
 * reports share this rule. `own_environment.py` has the same rule for Python.
 */

/**
 * A caller reaches the instances of its own environment, and those without an environment only if it has no own ones.
 * @param environment the environment of the instance
 * @param hasOwn whether the service has an instance in the caller's environment, whatever its status is
 */
export function isReached(environment: string | undefined, caller: string, hasOwn: boolean): boolean {
  return environment === caller || (!hasOwn && environment === undefined);
}

/** Returns the items that a caller reaches, among the instances of one service or the verdicts on them. */
export function reachedAmong<T>(
  items: readonly T[],
  caller: string,
  environmentOf: (item: T) => string | undefined,
): T[] {
  const hasOwn = items.some((item) => environmentOf(item) === caller);
  return items.filter((item) => isReached(environmentOf(item), caller, hasOwn));
}
