import { describe, test } from 'vitest';
import { timeLimit } from '../background/time-limit.ts';
import { expectNoViolation } from './no-violation.ts';
import { simulate } from './run.ts';
import { laterClientsFrom, levelsFrom, membershipFrom, restoringFrom, turns } from './scenario.ts';

/** Each of these runs several worlds, one after another. */
const longSeeds = [
  ...Array.from({ length: 6 }, (_, offset) => 104 + offset),
  ...Array.from({ length: 2 }, (_, offset) => laterClientsFrom + 1 + offset),
  ...Array.from({ length: 3 }, (_, offset) => membershipFrom + offset),
  ...Array.from({ length: 3 }, (_, offset) => levelsFrom + offset),
  ...Array.from({ length: 3 }, (_, offset) => restoringFrom + 2 * offset),
];

/** Worlds in which the simulator itself once took what was right for wrong. */
const onceFalseAlarms = [59_989, 74_003, 100_154];

/** Seeds that nobody has tried: the clock picks them, and each is printed when it fails. */
const firstFreshSeed = (Date.now() % 1_000_000_000) * 100;
const freshSeeds = Array.from({ length: turns.length }, (_, offset) => firstFreshSeed + offset);

const expectToHold = async (seed: number) => expectNoViolation(seed, await simulate(seed));

/** A seed takes a second; on a machine that is busy with other tests, several. */
const limitMs = timeLimit(120_000);

describe('a simulated cluster keeps its promises while everything fails', () => {
  test.each(longSeeds)('in several worlds under seed %i', expectToHold, limitMs);

  test.each(onceFalseAlarms)('under seed %i, which once caused a false alarm', expectToHold, limitMs);

  test.each(freshSeeds)('under the fresh seed %i', expectToHold, limitMs);
});
