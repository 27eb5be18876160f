import type { Mutation } from '../mutation.ts';

const ofAgent = 'test/agent/memory/after-cut.gate.test.ts';

/** Faults of callers that are cut off from the registry, or that have just reached it again. */
export const clientPartitionMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A view loses its running services when its own cut heals',
    file: 'src/client/discovery/awaited-instances.ts',
    search: 'countsAsCut(cut)',
    replacement: 'false',
    caughtBy: [
      { test: 'test/client/discovery/long-outage.gate.test.ts', named: 'waits only for the silent instances' },
    ],
  },
  {
    problem: null,
    title: 'The lookups of an agent shrink when its own cut heals',
    file: 'src/agent/forward/client-partitions.ts',
    search: 'this.#ended = this.latest;',
    replacement: '',
    caughtBy: [{ test: ofAgent, named: 'waits for silent instances' }],
  },
  {
    problem: null,
    title: 'An agent names a former leader during its own cut',
    file: 'src/agent/memory/answer-memory.ts',
    search: 'withoutLeader(recalled)',
    replacement: 'recalled',
    caughtBy: [{ test: ofAgent, named: 'no remembered answer names a leader' }],
  },
];
