import { test } from 'vitest';
import { coreSeeds } from './core-seeds.ts';
import { expectNoViolation } from './no-violation.ts';
import { simulate } from './run.ts';

test.each(coreSeeds)('a simulated cluster keeps its promises under seed %i', { timeout: 300_000 }, async (seed) => {
  expectNoViolation(seed, await simulate(seed));
});
