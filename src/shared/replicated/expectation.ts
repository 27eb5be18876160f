import type { Environment } from './records.ts';

/** States how many instances of a service should serve. It changes the reports, and no instance. */
export interface Expectation {
  readonly name: string;
  /** The number 0 retires the service. */
  readonly count: number;
  /** The default is production, which includes the instances without an environment. */
  readonly environment?: Environment | undefined;
}

export interface ExpectationResult extends Expectation {
  readonly environment: Environment;
  /** How many instances serve in that environment now. */
  readonly serving: number;
}
