import { minUpOf } from '../../../shared/replicated/drains/min-up.ts';
import type { MetadataHeader } from '../../../shared/replicated/instance-header.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { ValueCounts } from './value-counts.ts';

/** The minimums that the profiles of one service declare. */
export class Minimums {
  /** The values are texts such as `production 2`. */
  readonly #declared = new ValueCounts();

  get isEmpty(): boolean {
    return this.#declared.isEmpty;
  }

  greatestIn(environment: Environment): number {
    let greatest = 0;
    for (const [name, minimum] of [...this.#declared.all()].map((each) => each.split(' ')))
      if (name === environment) greatest = Math.max(greatest, Number(minimum));
    return greatest;
  }

  change(metadata: MetadataHeader, change: 1 | -1): void {
    const minimum = minUpOf(metadata);
    if (minimum) this.#declared.change([`${metadata.environment ?? assumedEnvironment} ${minimum}`], change);
  }
}
