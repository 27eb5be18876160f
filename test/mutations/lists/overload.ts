import type { Mutation } from '../mutation.ts';

const simulator = { simulatorSeeds: 20, world: 'overload' } as const;
const slowDisks = { simulatorSeeds: 20, world: 'slow-disk' } as const;
const slowFollower = { test: 'test/member/leases/slow-follower.test.ts' };
const backlog = { test: 'test/shared/base/runtime/backlog.gate.test.ts' };
const postponed = { test: 'test/server/gateway/postponed-heartbeats.gate.test.ts' };

/** Heartbeats that wait before the log. */
export const overloadMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'The lease clock runs while heartbeats wait before the log',
    file: 'src/shared/base/runtime/backlog.ts',
    search: 'if (this.#awaitedLines.size === 0) this.#beginRound();',
    replacement: 'if (this.#awaitedLines.size >= 0) this.#beginRound();',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'The lease clock ignores an overloaded follower',
    file: 'src/member/peer-inbox.ts',
    search: 'if (message.served) parts',
    replacement: 'if (message.served && from === "") parts',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'An instance expires although its heartbeats were lost',
    file: 'src/member/leases/lease-keeper.ts',
    search: '!next.isFinal && cleanMs < next.minMs',
    replacement: 'cleanMs < 0',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'One client stops the lease clock with its own queue',
    file: 'src/shared/base/runtime/backlog.ts',
    search: ' || line.allowance <= 0',
    replacement: '',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'One client holds all expiry by giving up its requests',
    file: 'src/shared/base/runtime/backlog.ts',
    search: '> overloadedMs) this.lost()',
    replacement: '> 0) this.lost()',
    caughtBy: [backlog, simulator],
  },
  {
    problem: null,
    title: 'One follower with a slow disk stops expiry',
    file: 'src/member/log/raft-config.ts',
    search: 'maxUnsyncedBytes: uncommitted',
    replacement: 'maxUnsyncedBytes: 0',
    caughtBy: [slowDisks, slowFollower],
  },
  {
    problem: null,
    title: 'A leader with a slow disk keeps leading',
    file: 'src/member/membership/slow-leader.ts',
    search: 'this.#context.raft.transferLeadership(successor);',
    replacement: '',
    caughtBy: [slowDisks],
  },
  {
    problem: null,
    title: 'A leader hands over although every member has a slow disk',
    file: 'src/member/membership/slow-leader.ts',
    search: 'const slowerFactor = 4;',
    replacement: 'const slowerFactor = 0;',
    caughtBy: [slowDisks],
  },
  {
    problem: null,
    title: 'A leader commits by unsynced entries',
    file: 'src/consensus/raft/roles/leader.ts',
    search: 'if (response.unsynced) {',
    replacement: 'if (false) {',
    caughtBy: [slowFollower],
  },
  {
    problem: null,
    title: 'A crash that loses an unsynced term counts as a loss of data',
    file: 'src/consensus/raft/data-loss.ts',
    search: "'unsynced' in message && message.unsynced",
    replacement: 'false',
    caughtBy: [slowFollower],
  },
  {
    problem: null,
    title: 'A crash that loses unsynced entries counts as a loss of data',
    file: 'src/member/peer-inbox.ts',
    search: 'storedIndexOf(message)',
    replacement: 'message.appliedIndex',
    caughtBy: [slowFollower],
  },
  {
    problem: null,
    title: 'A snapshot ends at an unsynced entry',
    file: 'src/member/log/snapshot-keeper.ts',
    search: 'raft.status().stableIndex < index',
    replacement: 'false',
    caughtBy: [slowFollower],
  },
  {
    problem: null,
    title: 'A starved gateway forwards each first heartbeat before it reads the next',
    file: 'src/server/gateway/gateway-calls.ts',
    search: 'const waits = behindSinceMs !== undefined &&',
    replacement: 'const waits = behindSinceMs === -1 &&',
    caughtBy: [postponed],
  },
  {
    problem: null,
    title: 'A starved gateway protects no lease before a member has accepted its token',
    file: 'src/server/gateway/lease-guard.ts',
    search: 'const maxTokensForUnconfirmed = 64;',
    replacement: 'const maxTokensForUnconfirmed = 0;',
    caughtBy: [postponed],
  },
  {
    problem: null,
    title: 'A starved gateway accepts all connections before it reads their heartbeats',
    file: 'src/server/api/http/fast-path/connection.ts',
    search: ' || this.#skipsQueue(packet)',
    replacement: '',
    caughtBy: [postponed],
  },
  {
    problem: null,
    title: 'Any request on a new connection overtakes the input that waits in a gateway',
    file: 'src/server/api/http/fast-path/connection.ts',
    search: "?.lane === 'heartbeat';",
    replacement: '?.lane !== undefined;',
    caughtBy: [postponed],
  },
];
