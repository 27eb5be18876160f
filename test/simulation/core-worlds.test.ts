import { expect, test } from 'vitest';
import { coreSeeds } from './core-seeds.ts';
import { describeViolation, replayCommand } from './replay.ts';
import { simulate } from './run.ts';

test.each(coreSeeds)('a simulated cluster keeps its promises under seed %i', { timeout: 300_000 }, async (seed) => {
  const result = await simulate(seed);
  expect(result.violation, `${describeViolation(result)}\nreplay it with: ${replayCommand(seed)}`).toBeNull();
});
