import { assumedEnvironment, type Environment, type Status } from '../records.ts';

/**
 * Returns the environment in whose election a candidate takes part. A candidate without an environment counts as
 * production, so that a rolling update which adds the environment does not give a service two leaders.
 */
export function electionOf<Name extends string = Environment>(
  environment: Name | undefined,
): Name | typeof assumedEnvironment {
  return environment ?? assumedEnvironment;
}

/** Whether an election can choose an instance. An instance that is only presumed to be up gets traffic, but cannot lead. */
export function mayLead(candidate: boolean | undefined, status: Status, draining: boolean | undefined): boolean {
  return candidate === true && status === 'up' && !draining;
}
