import type { SimulatedRandom } from '../../simulation/random.ts';
import type { TestHooks } from '../host-agent/network.ts';
import type { Contender } from './contenders.ts';
import type { Counts, CountsByVariant } from './measures.ts';

/** One run of a case with one contender. */
export interface Trial {
  readonly contender: Contender;
  /** The URL of the member that the cases share. A case that disturbs the registry starts its own member. */
  readonly registry: string;
  /** Each contender gets the same random numbers. */
  readonly random: SimulatedRandom;
  readonly hooks: TestHooks;
}

export interface Case {
  readonly title: string;
  readonly noise?: Counts;
  readonly isSkipped?: boolean;
  run(trial: Trial): Promise<CountsByVariant>;
}

/** Works like `Promise.all`, but also waits after a failure, so that nothing starts a program after its test has ended. */
export async function finishAll<Result>(running: readonly Promise<Result>[]): Promise<Result[]> {
  await Promise.allSettled(running);
  return Promise.all(running);
}

/** Runs the variants of a case side by side. */
export async function runVariants<Variant extends string>(
  variants: readonly Variant[],
  run: (variant: Variant) => Promise<Counts>,
): Promise<CountsByVariant> {
  return Object.fromEntries(await finishAll(variants.map(async (variant) => [variant, await run(variant)])));
}

let serviceCount = 0;

/** Each trial calls its own services, so that no trial disturbs another one. */
export function makeServiceName(): string {
  return `shop-${++serviceCount}`;
}
