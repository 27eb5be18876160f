import { assumedEnvironment, type Environment } from '../records.ts';

/**
 * Returns the environment in whose election a candidate takes part. A candidate without an environment counts as
 * production, so that a rolling update which adds the environment does not give a service two leaders.
 */
export function electionOf<Name extends string = Environment>(
  environment: Name | undefined,
): Name | typeof assumedEnvironment {
  return environment ?? assumedEnvironment;
}
