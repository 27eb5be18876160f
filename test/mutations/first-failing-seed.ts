import { simulate } from '../simulation/run.ts';
import { type Overrides, worldKinds } from '../simulation/scenario.ts';

/** What the search found, as one line of JSON on standard output. */
export interface SeedReport {
  /** The first seed that broke a promise; `null` when all of them held. */
  readonly seed: number | null;
  readonly seeds: number;
  readonly check: string;
  readonly message: string;
}

/** Runs seeds from `from` on, in a process of its own: it simulates the program that lies beside it. */
async function firstFailingSeed(seeds: number, from: number, overrides: Overrides): Promise<SeedReport> {
  for (let seed = from; seed < from + seeds; seed++) {
    const { violation } = await simulate(seed, overrides);
    if (violation) return { seed, seeds, check: violation.check, message: violation.message };
  }
  return { seed: null, seeds, check: '', message: '' };
}

const [seeds, from, kind] = process.argv.slice(2);
const world = worldKinds.find((each) => each === kind);
console.log(JSON.stringify(await firstFailingSeed(Number(seeds), Number(from), world ? { world } : {})));
