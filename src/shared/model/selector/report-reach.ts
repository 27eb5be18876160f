/** The reports' own rule, which `reachOf` replaces. */

import type { Environment } from '../../replicated/records.ts';
import { stepsOf } from './reach.ts';

/** Returns whether a service has an instance in an environment, whatever the status of that instance is. */
export type RunsIn = (environment: Environment) => boolean;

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
