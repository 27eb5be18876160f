import type { Mutation } from '../mutation.ts';

const simulator = { simulatorSeeds: 3, world: 'regions' } as const;

/** The copies of other regions, and the followers that keep them. */
export const regionMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A tag stands in for the environment, so production fails over to staging and not to its peer region',
    file: 'src/shared/model/selector/selector.ts',
    search: 'environment !== undefined && wanted.some((each) => each !== environment)',
    replacement: 'false',
    caughtBy: [
      {
        test: 'test/server/api/selector/staging-token.gate.test.ts',
        named: 'production fails over to the peer region',
      },
    ],
  },
  {
    problem: null,
    title: 'A default watch shows the copies from other regions',
    file: 'src/shared/replicated/queries/filters.ts',
    search: 'if (!isInDatacenter(registration, filter)) return false;',
    replacement: '',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A follower copies the members of its peer region',
    file: 'src/sync/regions/region-follower.ts',
    search: 'record.name !== membersService && ',
    replacement: '',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'The copies are removed at once when their region has lost its data',
    file: 'src/sync/holder/differences.ts',
    search: 'this.#released = withholds ? new Set() : null;',
    replacement: 'this.#released = null;',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A follower keeps the copy of an instance that has expired',
    file: 'src/sync/regions/region-follower.ts',
    search: "type === 'deregistered' || type === 'expired'",
    replacement: "type === 'deregistered'",
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A standby that is behind its region undoes the changes of the earlier holder',
    file: 'src/sync/holder/source-holder.ts',
    search: 'if (!(await this.#catchUp())) return;',
    replacement: '',
    caughtBy: [{ ...simulator, from: 10_000_030 }],
  },
];
