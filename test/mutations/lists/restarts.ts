import type { Mutation } from '../mutation.ts';

/** Safe restarts of instances and nodes. */
export const restartMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'The guard of a drain counts the instances of other environments',
    file: 'src/model/drains/guard.ts',
    search: 'instances.filter((each) => isLocalIn(each, environment))',
    replacement: 'instances.filter(isLocal)',
    caughtBy: [{ test: 'test/model/drains/guard.test.ts' }],
  },
  {
    problem: null,
    title: "The end of a node's drain also ends the drain of an operator",
    file: 'src/registry/drains/holders.ts',
    search: "  node: ['node',",
    replacement: "  node: ['operator', 'node',",
    caughtBy: [{ test: 'test/registry/drains/holders.test.ts' }],
  },
  {
    problem: null,
    title: 'A node is restarted although only a part of it drains',
    file: 'src/cli/drain/node-target.ts',
    search: '.every(({ draining }) => draining)',
    replacement: '.some(({ draining }) => draining)',
    caughtBy: [{ test: 'test/cli/drain/restart.test.ts', named: 'one of its instances has lost the drain' }],
  },
];
