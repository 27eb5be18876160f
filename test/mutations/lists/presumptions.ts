import type { Mutation } from '../mutation.ts';

const executor = 'src/state/registry/command-executor.ts';
const unitTests = 'test/state/registry/presumptions.test.ts';

/** The traffic of instances after a cold start. */
export const presumptionMutations: readonly Mutation[] = [
  {
    problem: 36,
    title: 'A cold start takes the traffic from running instances',
    file: executor,
    search: 'presumes ? yield* this.#findingFormerPrimaries(true) : null',
    replacement: 'null',
    caughtBy: [{ simulatorSeeds: 30 }, { simulatorSeeds: 12, world: 'checks' }],
  },
  {
    problem: 36,
    title: 'A cold start takes the traffic from the instances of a source',
    file: executor,
    search: 'this.sources.restarting(this.#reason, presumes)',
    replacement: 'this.sources.restarting(this.#reason, false)',
    caughtBy: [{ simulatorSeeds: 12, world: 'sources' }],
  },
  {
    problem: null,
    title: 'A cold start gives traffic to an instance that was unhealthy',
    file: 'src/state/registry/presumptions.ts',
    search: " || health === 'unhealthy' ? health",
    replacement: ' ? health',
    caughtBy: [
      { test: unitTests, named: 'gets no traffic back' },
      { simulatorSeeds: 100, from: 33 },
    ],
  },
  {
    problem: null,
    title: 'The instances of a backup get traffic after a restore',
    file: executor,
    search: 'const presumes = this.term !== 0 && ',
    replacement: 'const presumes = ',
    caughtBy: [{ test: unitTests, named: 'after a restore' }],
  },
  {
    problem: null,
    title: 'The first probe without a result ends the traffic of a presumed instance',
    file: 'src/member/checks/check-keeper.ts',
    search: 'isUnexplained && !isPresumed && ',
    replacement: 'isUnexplained && ',
    caughtBy: [{ test: 'test/server/api/traffic.gate.test.ts' }],
  },
];
