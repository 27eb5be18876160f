/**
 * Decides which instances of a service a caller in an environment reaches (docs/environments.md). The clients and the
 * reports share this rule. `own_environment.py` has the same rule for Python.
 *
 * A caller tries its own environment, then the base if it is in a preview, and then the instances without an environment.
 * It skips a step only if the service has no instance at all there, because a broken preview must fail its tests.
 */

import { baseOf } from '../../replicated/environment-names.ts';
import type { Environment } from '../../replicated/records.ts';

/** Returns whether a service has an instance in an environment, whatever the status of that instance is. */
export type RunsIn = (environment: Environment) => boolean;

/** Returns the environments that a caller tries in turn, before it falls back to instances without an environment. */
export function stepsOf(caller: string): readonly Environment[] {
  const base = baseOf(caller);
  return (base === undefined ? [caller] : [caller, base]) as Environment[];
}

/** Returns whether a caller reaches an instance in `environment`. The instance itself need not be listed any more. */
export function isReached(environment: string | undefined, caller: string, runsIn: RunsIn): boolean {
  if (environment === caller) return true;
  const first = stepsOf(caller).find((step) => step === environment || runsIn(step));
  return first === environment;
}

/** Returns whether a caller reaches an instance in `environment` if the service has no other instances. */
export function isReachable(environment: string | undefined, caller: string): boolean {
  return isReached(environment, caller, () => false);
}

/** Returns the items that a caller reaches, among the instances of one service or the verdicts on them. */
export function reachedAmong<T>(
  items: readonly T[],
  caller: string,
  environmentOf: (item: T) => string | undefined,
): T[] {
  const reached = stepsOf(caller).find((step) => items.some((item) => environmentOf(item) === step));
  return items.filter((item) => environmentOf(item) === reached);
}
