import type { Mutation } from '../mutation.ts';

const simulator = { simulatorSeeds: 3, world: 'sources' } as const;

/** Sources and their holders. */
export const sourceMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'The change of a deposed holder of a source applies',
    file: 'src/state/registry/sources/source-table.ts',
    search: 'if (!state || holder?.leaseId !== command.leaseId)',
    replacement: 'if (!state || !holder)',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'The holder of a source sends removals before its wanted state is complete',
    file: 'src/sync/holder/source-holder.ts',
    search: 'if (!this.#hasWantedState || !this.#originResponds)',
    replacement: 'if (!this.#originResponds)',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'The Kubernetes sync ignores the watch event DELETED',
    file: 'src/sync/kubernetes/watched-list.ts',
    search: "if (type !== 'BOOKMARK') this.#set(keyOf(object), type === 'DELETED' ? undefined : object);",
    replacement: "if (type !== 'BOOKMARK' && type !== 'DELETED') this.#set(keyOf(object), object);",
    caughtBy: [{ test: 'test/sync/contract.gate.test.ts', named: 'copies a deletion' }],
  },
  {
    problem: null,
    title: 'A source looks complete while its sync skips instances',
    file: 'src/sync/sync-runner.ts',
    search: 'if (skipped) this.#skipped.set(group, skipped);',
    replacement: 'if (skipped) return;',
    caughtBy: [{ test: 'test/sync/contract.gate.test.ts', named: 'reports an instance that it skips' }],
  },
  {
    problem: null,
    title: 'A sync renews its source while its origin is down',
    file: 'src/sync/sync-runner.ts',
    search: 'holder.originResponds(readings.isCurrent)',
    replacement: 'holder.originResponds(true)',
    caughtBy: [{ test: 'test/sync/contract.gate.test.ts', named: 'sends nothing while' }],
  },
];
