import type { Mutation } from '../mutation.ts';

const simulator = { simulatorSeeds: 20, world: 'overload' } as const;
const slowDisks = { simulatorSeeds: 20, world: 'slow-disk' } as const;
const bypass = { test: 'test/node/leases/disk-bypass.test.ts' };
const backlog = { test: 'test/base/runtime/backlog.test.ts' };

/** Heartbeats that wait before the log. */
export const overloadMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'The lease clock runs while heartbeats wait before the log',
    file: 'src/base/runtime/backlog.ts',
    search: 'if (this.#awaitedLines.size === 0) this.#beginRound();',
    replacement: 'if (this.#awaitedLines.size >= 0) this.#beginRound();',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'The lease clock ignores an overloaded follower',
    file: 'src/node/peer-inbox.ts',
    search: 'if (message.served) parts',
    replacement: 'if (message.served && from === "") parts',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'An instance expires although its heartbeats were lost',
    file: 'src/node/leases/lease-keeper.ts',
    search: 'if (next.isFinal || cleanMs >= next.leastMs)',
    replacement: 'if (cleanMs >= 0)',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'One client stops the lease clock with its own queue',
    file: 'src/base/runtime/backlog.ts',
    search: ' || line.allowance <= 0',
    replacement: '',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'One client holds all expiry by giving up its requests',
    file: 'src/base/runtime/backlog.ts',
    search: '> overloadedMs) this.lost()',
    replacement: '> 0) this.lost()',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'One follower with a slow disk stops expiry',
    file: 'src/node/leases/disk-bypass.ts',
    search: 'if (!result) continue;',
    replacement: 'if (!result || result.index > this.#log.appliedIndex) continue;',
    caughtBy: [slowDisks],
  },
  {
    problem: null,
    title: 'A leader with a slow disk keeps leading',
    file: 'src/node/membership/slow-leader.ts',
    search: 'this.#context.raft.transferLeadership(successor);',
    replacement: '',
    caughtBy: [slowDisks],
  },
  {
    problem: null,
    title: 'A leader hands over although every member has a slow disk',
    file: 'src/node/membership/slow-leader.ts',
    search: 'const slowerFactor = 4;',
    replacement: 'const slowerFactor = 0;',
    caughtBy: [slowDisks],
  },
  {
    problem: null,
    title: 'A new instance expires, because the member with a slow disk does not know it yet',
    file: 'src/node/service/heartbeats.ts',
    search: 'this.#bypass?.isOpen ?',
    replacement: 'false ?',
    caughtBy: [slowDisks],
  },
  {
    problem: null,
    title: 'A member with a slow disk explains a failed heartbeat by its old state',
    file: 'src/node/service/heartbeats.ts',
    search: 'if (!this.#bypass?.isAheadOfState) continue;',
    replacement: 'continue;',
    caughtBy: [bypass],
  },
  {
    problem: null,
    title: 'A member with a slow disk renews the instances of other environments',
    file: 'src/node/leases/recent-renewals.ts',
    search: 'limit?.environments',
    replacement: 'undefined',
    caughtBy: [bypass],
  },
  {
    problem: null,
    title: 'A member with a slow disk returns the old state of a renewed claim',
    file: 'src/node/service/locks/lease-calls.ts',
    search: 'this.#parts.bypass?.isAheadOfState',
    replacement: 'false',
    caughtBy: [bypass],
  },
];
