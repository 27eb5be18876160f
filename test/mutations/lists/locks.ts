import type { Mutation } from '../mutation.ts';

const locks = 'src/registry/locks/locks.ts';
const simulator = { simulatorSeeds: 10, world: 'locks' } as const;

/** Sessions, native locks and elected leaders. */
export const lockMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'The lease of a lock ends a second early',
    file: 'src/node/leases/lease-keeper.ts',
    search: 'deadlineOfBare(lease, maxTickCreditMs)',
    replacement: 'deadlineOfBare(lease, -1_000)',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A lock is lost when another member becomes the leader',
    file: 'src/registry/command-executor.ts',
    search: 'if (this.term === 0 && this.entryIndex > 1 && this.featureLevel >= locksLevel) {',
    replacement: `for (const { leaseId, renewedIndex } of coldStart || this.locks.isPaused ? [] : this.locks.leases.all())
      yield* this.locks.expiring({ leaseId, heartbeatIndex: renewedIndex, to: 'removed' });
    if (this.term === 0 && this.entryIndex > 1 && this.featureLevel >= locksLevel) {`,
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A lock gets a fencing token that an earlier grant had',
    file: locks,
    search: 'return this.#counters.nextLeaseId++;',
    replacement: 'return this.#counters.nextLeaseId;',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A lock is granted right after a restore, while its previous holder still runs',
    file: locks,
    search: 'lifeMs: restorePauseMs });',
    replacement: 'lifeMs: 1 });',
    caughtBy: [simulator],
  },
];
