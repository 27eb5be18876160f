import type { Mutation } from '../mutation.ts';

/** The host agent. */
export const agentMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A host agent lends its token to a definition that no member has accepted',
    file: 'src/agent/services/registrar.ts',
    search: ' || !isAccepted) throw',
    replacement: ') throw',
    caughtBy: [{ test: 'test/agent/services/keeping.test.ts', named: 'never registers a definition' }],
  },
  {
    problem: null,
    title: 'The check results of a host agent survive a reboot',
    file: 'src/agent/services/host.ts',
    search: 'isSameBoot ? saved?.results : []',
    replacement: 'saved?.results',
    caughtBy: [{ test: 'test/agent/services/host-services.test.ts', named: 'no old result after a reboot' }],
  },
  {
    problem: null,
    title: 'A script check keeps its result while its script hangs and cannot be killed',
    file: 'src/agent/services/probing.ts',
    search: 'void gone.then(',
    replacement: 'await gone.then(',
    caughtBy: [{ test: 'test/agent/services/checks.test.ts', named: 'a script that cannot be killed' }],
  },
  {
    problem: null,
    title: 'A host agent repeats a write whose outcome is unknown',
    file: 'src/agent/forward/failover.ts',
    search: "outage === 'service_unavailable' ||",
    replacement: 'outage !== undefined ||',
    caughtBy: [{ test: 'test/agent/forward/failover.test.ts', named: 'its outcome is unknown' }],
  },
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
