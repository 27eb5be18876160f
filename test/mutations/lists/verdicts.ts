import type { Mutation } from '../mutation.ts';

/** The verdict on a service, and the reports that show it. */
export const verdictMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A service whose instances have all crashed needs no attention',
    file: 'src/views/service-past.ts',
    search: " || (type === 'deregistered' && isCrashReason(readReason(reason)))",
    replacement: '',
    caughtBy: [{ test: 'test/views/verdict/histories.test.ts' }],
  },
  {
    problem: null,
    title: 'The overview misses a service that drains in one environment and is up in another',
    file: 'src/views/verdict/tally.ts',
    search: ' || (largest > 0 && largest < size)',
    replacement: '',
    caughtBy: [{ test: 'test/views/verdict/states.test.ts' }],
  },
];
