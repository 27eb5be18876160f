/** A test in the background may get no core until the other tests of the gate have ended. */
export const backgroundLimitMs = 1_800_000;

/** Returns the time limit for a long test or hook in a file of the list `background` in `suites.ts`. */
export const timeLimit = (usualMs: number): number =>
  process.env.TEST_BACKGROUND === 'true' ? backgroundLimitMs : usualMs;
