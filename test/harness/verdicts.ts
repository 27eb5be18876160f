import { type Records, Verdicts } from '../../src/projections/views/verdict/index.ts';
import type { Sliced } from '../../src/shared/base/slices.ts';
import { type Verdict, verdictIn } from '../../src/shared/model/verdict.ts';

/** Gives the verdict on one service. Without an environment, the verdict covers all environments of the service. */
export function* findingVerdict(records: Records, service: string, environment?: string): Sliced<Verdict> {
  return verdictIn(yield* new Verdicts(records).judging(service), environment);
}
