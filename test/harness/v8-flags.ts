/**
 * For the processes of a test run, which are many, short-lived and share the cores. V8 then collects garbage less often,
 * and without helper threads.
 */
export const v8Flags = ['--min-semi-space-size=16', '--initial-old-space-size=128', '--single-threaded-gc'];
