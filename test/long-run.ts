/** Whether the long checks are running. Tests that repeat a check with many seeds or variants then use all of them. */
export const isLongRun: boolean = process.env.TEST_LONG === 'true';
