import type { Mutation } from '../mutation.ts';

/** The verdict on a service, and the reports that show it. */
export const verdictMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'The cached counts of a service ignore a removed instance',
    file: 'src/views/verdict/tally.ts',
    search: ' && known.size === size',
    replacement: '',
    caughtBy: [{ test: 'test/views/verdict/states.test.ts' }],
  },
  {
    problem: null,
    title: 'A service whose instances have all crashed needs no attention',
    file: 'src/views/verdict/endings.ts',
    search: " || (type === 'deregistered' && isCrashReason(readReason(reason)))",
    replacement: '',
    caughtBy: [{ test: 'test/views/verdict/histories.test.ts' }],
  },
  {
    problem: null,
    title: 'The overview misses a service that has only warnings in one environment and passes in another',
    file: 'src/views/verdict/tally.ts',
    search: ' || (largest > 0 && largest < size)',
    replacement: '',
    caughtBy: [{ test: 'test/views/verdict/states.test.ts' }],
  },
  {
    problem: null,
    title: 'The explanation of an outage takes a crash for a planned stop',
    file: 'src/views/why/losses.ts',
    search: "return isCrash(event) ? 'crash' : 'stop';",
    replacement: "return 'stop';",
    caughtBy: [{ test: 'test/views/why/causes.test.ts' }],
  },
  {
    problem: null,
    title: 'The explanation of an outage dates missing heartbeats by the time at which they were noticed',
    file: 'src/views/why/losses.ts',
    search: "  if (kind === 'heartbeats') return instance.lastHeartbeatMs;\n",
    replacement: '',
    caughtBy: [{ test: 'test/views/why/causes.test.ts' }],
  },
  {
    problem: null,
    title: 'The explanation of an outage blames the instances for a source that was not renewed',
    file: 'src/views/why/losses.ts',
    search: "  if (isSourceExpiry(event)) return 'unconfirmed';\n",
    replacement: '',
    caughtBy: [{ test: 'test/views/why/sources.test.ts' }],
  },
  {
    problem: null,
    title: 'A restart takes a dead instance for up while its old lease is alive',
    file: 'src/cli/drain/recovery.ts',
    search: 'needsHeartbeats(record) && stretch.heartbeats < needed',
    replacement: 'needed < 0',
    caughtBy: [{ test: 'test/cli/drain/restart.test.ts' }],
  },
];
