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
  {
    problem: null,
    title: 'A host agent does not send a result that has changed during a retry',
    file: 'src/agent/services/registrar.ts',
    search: 'if (slot.isBehind) void this.#sync(slot);',
    replacement: '',
    caughtBy: [{ simulatorSeeds: 10, world: 'agents' }],
  },
];
