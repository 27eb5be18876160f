import type { Mutation } from '../mutation.ts';

/** The host agent. */
export const agentMutations: readonly Mutation[] = [
  {
    problem: null,
    title: "The heartbeats of a host agent wait behind its programs' registrations",
    file: 'src/agent/services/heartbeats.ts',
    search: '{ ...request, isUrgent: true }',
    replacement: 'request',
    caughtBy: [{ simulatorSeeds: 10, world: 'agents' }],
  },
];
