import type { Mutation } from '../mutation.ts';

const file = 'src/member/checks/check-keeper.ts';
const runner = 'src/member/checks/probe-runner.ts';
const simulator = { simulatorSeeds: 20, world: 'checks' } as const;

/** Probes of health checks. */
export const checkMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A member that is cut off from a target makes its instance unhealthy',
    file: runner,
    search: "return second.status === 'critical' ? failure : second;",
    replacement: 'return failure;',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A failed probe counts if its confirmation is lost',
    file: runner,
    search: 'return unconfirmed(failure);',
    replacement: 'return failure;',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'Members that reach no target remove all instances',
    file,
    search: 'isDue && !isHeld;',
    replacement: 'isDue;',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A check keeps its last result while nobody probes it',
    file,
    search: 'if (this.#nowMs >= duty.silentMs)',
    replacement: 'if (duty.silentMs < 0)',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A mass silence in the log of an earlier release keeps the sessions of a silent node',
    file: 'src/state/registry/locks/session-table.ts',
    search: 'if (isExcused(state))',
    replacement: 'if (isExcused(state) && !check)',
    caughtBy: [{ test: 'test/member/leases/mass-silence.test.ts' }],
  },
  {
    problem: null,
    title: 'The first expiries of a mass silence precede its record, so DNS forgets their addresses',
    file: 'src/member/leases/silence-watch.ts',
    search: ' || isMassSilence(this.#census);',
    replacement: ';',
    caughtBy: [{ test: 'test/member/leases/mass-silence.test.ts', named: 'waits in the log' }],
  },
  {
    problem: null,
    title: 'A drained instance becomes a last address',
    file: 'src/projections/roster/last-addresses.ts',
    search: ' && !drain',
    replacement: '',
    caughtBy: [{ test: 'test/server/api/dns/last-addresses.gate.test.ts' }],
  },
  {
    problem: null,
    title: 'The last addresses outlast the grace',
    file: 'src/member/service/listings.ts',
    search: ' && a.unlisted === b.unlisted',
    replacement: '',
    caughtBy: [{ test: 'test/server/api/dns/last-addresses.gate.test.ts' }],
  },
  {
    problem: null,
    title: 'A mass silence removes the probed instances',
    file: 'src/member/checks/check-keeper.ts',
    search: '!this.#mayBeCutOff() && ',
    replacement: '',
    caughtBy: [{ test: 'test/member/checks/check-keeper.gate.test.ts' }],
  },
];
