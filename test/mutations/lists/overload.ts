import type { Mutation } from '../mutation.ts';

const simulator = { simulatorSeeds: 20, world: 'overload' } as const;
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
];
