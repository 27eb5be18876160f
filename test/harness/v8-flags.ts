/**
 * For the processes of a test run, which are many, short-lived and share the cores. V8 then optimizes only the hottest code,
 * and collects garbage less often and without helper threads. That saves a sixth of a member's CPU time.
 */
export const v8Flags = [
  // Later versions of Node.js do not start with this flag.
  ...(process.versions.node.startsWith('20.') ? ['--interrupt-budget=2000000'] : []),
  '--min-semi-space-size=16',
  '--initial-old-space-size=128',
  '--single-threaded-gc',
];
