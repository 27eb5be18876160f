import { sealBlock } from '../../../src/consensus/log-encoding/block.ts';
import type { EntryKind, Role } from '../../../src/consensus/raft/types.ts';
import type { PeerMessage } from '../../../src/consensus/transport/transport.ts';

/** A small generator with a seed (mulberry32), so that a failing case comes again. */
export class SeededRandom {
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  /** An integer in `[0, bound)`. */
  integer(bound: number): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % bound;
  }

  oneOf<T>(choices: readonly [T, ...T[]]): T {
    return choices[this.integer(choices.length)] ?? choices[0];
  }

  boolean(): boolean {
    return this.integer(2) === 1;
  }

  /** Every size of number counts: 0, 1, some digits, the largest exact one. */
  count(): number {
    return this.oneOf([0, 1, this.integer(1_000), this.integer(2 ** 32), Number.MAX_SAFE_INTEGER]);
  }

  uint32(): number {
    return this.oneOf([0, this.integer(2 ** 32), 2 ** 32 - 1]);
  }

  text(): string {
    return this.oneOf(['', 'a', 'node-2', 'Grüße 你好', 'x'.repeat(this.integer(300))]);
  }

  bytes(): Uint8Array {
    return Buffer.from(Array.from({ length: this.oneOf([0, 1, this.integer(600)]) }, () => this.integer(256)));
  }

  list<T>(make: () => T): T[] {
    return Array.from({ length: this.oneOf([0, 1, this.integer(6)]) }, make);
  }
}

export const from = 'a';
export const to = 'b';

/** The message that may be of this type: two types of request are one interface, so `Extract` does not find it. */
type MessageOf<Type extends PeerMessage['type'], Message = PeerMessage> = Message extends { readonly type: infer Types }
  ? Type extends Types
    ? Message
    : never
  : never;

type Generators = {
  readonly [Type in PeerMessage['type']]: (random: SeededRandom) => Omit<MessageOf<Type>, 'type'>;
};

const voteRequest = (random: SeededRandom) => ({
  from,
  to,
  term: random.count(),
  lastLogIndex: random.count(),
  lastLogTerm: random.count(),
  transfer: random.boolean(),
  acknowledgedTerm: random.count(),
  acknowledgedIndex: random.count(),
});

const voteResponse = (random: SeededRandom) => ({
  from,
  to,
  term: random.count(),
  granted: random.boolean(),
  vouches: random.boolean(),
  ...(random.boolean() ? { leaderlessMs: random.count() } : {}),
  commitIndex: random.count(),
  commitTerm: random.count(),
  acknowledgedTerm: random.count(),
  acknowledgedIndex: random.count(),
});

const membership = (random: SeededRandom) => ({
  voters: random.list(() => random.text()),
  votersOutgoing: random.list(() => random.text()),
  learners: random.list(() => random.text()),
  learnersNext: random.list(() => random.text()),
  joined: random.list(() => ({ id: random.text(), incarnation: random.text(), address: random.text() })),
});

/** One for each kind: a kind that is added without one does not compile. */
const generators: Generators = {
  'pre-vote-request': voteRequest,
  'vote-request': voteRequest,
  'pre-vote-response': voteResponse,
  'vote-response': voteResponse,
  'append-request': (random) => {
    const prevLogIndex = Math.floor(random.count() / 2);
    let index = prevLogIndex;
    const entries = random.list(() => ({
      index: ++index,
      term: random.count() % 2 ** 48,
      kind: random.oneOf<EntryKind>(['command', 'term-opening', 'membership']),
      data: random.bytes(),
    }));
    return {
      from,
      to,
      term: random.count(),
      prevLogIndex,
      prevLogTerm: random.count(),
      commitIndex: random.count(),
      commitOnly: random.oneOf([false, true]),
      entries: sealBlock(entries),
    };
  },
  'append-response': (random) => ({
    unsynced: random.boolean(),
    from,
    to,
    term: random.count(),
    accepted: random.boolean(),
    index: random.count(),
    hintIndex: random.count(),
    hintTerm: random.count(),
  }),
  'heartbeat-request': (random) => ({
    from,
    to,
    term: random.count(),
    commitIndex: random.count(),
    commitTerm: random.count(),
    readRound: random.count(),
    acknowledgedTerm: random.count(),
    acknowledgedIndex: random.count(),
  }),
  'heartbeat-response': (random) => ({
    unsynced: random.boolean(),
    from,
    to,
    term: random.count(),
    readRound: random.count(),
    served: random.oneOf([
      null,
      { servedMs: random.integer(100_000) / 8, cleanMs: random.oneOf([0.5, Number.POSITIVE_INFINITY]) },
    ]),
  }),
  'timeout-now': (random) => ({ from, to, term: random.count() }),
  'read-index-request': (random) => ({
    unsynced: random.boolean(),
    from,
    to,
    term: random.count(),
    context: random.count(),
  }),
  'read-index-response': (random) => ({
    from,
    to,
    term: random.count(),
    context: random.count(),
    index: random.oneOf([null, random.count()]),
  }),
  'forward-commands': (random) => ({
    appliedIndex: random.count(),
    commands: random.list(() => ({ requestId: random.text(), command: random.bytes() })),
  }),
  'forward-rejected': (random) => ({
    appliedIndex: random.count(),
    requestIds: random.list(() => random.text()),
    error: random.oneOf([
      null,
      { code: random.text(), message: random.text(), field: random.text(), retryAfterSeconds: random.uint32() },
    ]),
  }),
  'snapshot-chunk': (random) => ({
    term: random.count(),
    snapshot: { index: random.count(), term: random.count(), membership: membership(random) },
    chunkCount: random.uint32(),
    sizeBytes: random.count(),
    checksum: random.uint32(),
    chunkIndex: random.uint32(),
    chunkChecksum: random.uint32(),
    data: random.bytes(),
  }),
  'snapshot-ack': (random) => ({
    term: random.count(),
    snapshotIndex: random.count(),
    snapshotTerm: random.count(),
    checksum: random.uint32(),
    chunkIndex: random.uint32(),
    nextChunkIndex: random.uint32(),
    rejected: random.boolean(),
  }),
  'member-report': (random) => ({
    role: random.oneOf<Role>(['follower', 'pre-candidate', 'candidate', 'leader']),
    leaderId: random.oneOf([null, 'b']),
    term: random.count(),
    commitIndex: random.count(),
    appliedIndex: random.count(),
    version: random.text(),
    uptimeSeconds: random.integer(100_000) / 8,
    restAddress: random.text(),
    grpcAddress: random.text(),
    heapLimitBytes: random.count(),
    wallMs: random.integer(100_000) / 8,
    unsyncedEntries: random.integer(1_000),
    rosters: { digest: random.integer(2 ** 32), bytes: random.integer(2 ** 32) },
    hasMajorityRosters: true,
    fingerprint: random.integer(2 ** 32),
    leadsSinceMs: random.integer(100_000) / 8,
    load: random.list(() => random.integer(100_000) / 8),
    snapshotIndex: random.count(),
    snapshotBytes: random.count(),
    snapshotWallMs: random.integer(100_000) / 8,
    cutOff: random.boolean(),
    diskStalled: random.boolean(),
    unconnected: random.list(() => random.text()),
    diskAlmostFull: random.boolean(),
    featureLevel: random.integer(100),
    optionDigests: random.list(() => random.uint32()),
    failovers: random.integer(100),
    restarting: random.list(() => random.text()),
    dataFindings: random.list(() => ({ code: random.text(), members: [random.text()], message: random.text() })),
    clientFindings: random.list(() => ({ code: random.text(), members: [], message: random.text() })),
    busiestClient: random.text(),
    testimonies: random.list(() => ({
      callerName: random.text(),
      callerId: random.text(),
      environment: random.text(),
      address: random.text(),
      client: random.text(),
      sender: random.text(),
      name: random.text(),
      id: random.text(),
      failure: random.text(),
      leaseId: random.integer(100_000),
      calls: random.integer(100_000),
      failures: random.integer(100_000),
      atMs: random.integer(100_000),
      sinceMs: random.integer(100_000),
      reportedMs: random.integer(100_000),
      unsent: random.integer(100_000),
      shortage: random.text(),
      firstAttempts: random.integer(100_000),
      firstFailures: random.integer(100_000),
      mixedFailures: random.integer(2) === 1,
      laterAttempts: random.integer(100_000),
      laterFirstAttempts: random.integer(100_000),
    })),
    refusedHeartbeats: random.list(() => ({
      address: random.text(),
      name: random.text(),
      id: random.text(),
      lacksRight: random.boolean(),
      error: random.boolean() ? 'lease_mismatch' : '',
      isRival: random.boolean(),
      firstMs: random.integer(100_000),
      lastMs: random.integer(100_000),
    })),
    replaces: random.text(),
    drained: random.boolean(),
    leaseClock: random.oneOf([
      null,
      {
        speed: random.integer(9) / 8,
        slowSinceMs: random.integer(100_000),
        heldSinceMs: random.integer(100_000),
        slowest: random.text(),
      },
    ]),
  }),
  'history-request': (random) => ({ revision: random.count() }),
  'history-page': (random) => ({ data: random.bytes() }),
  'confirm-checks': (random) => ({
    checks: random.list(() => ({ id: random.count(), leaseId: random.count(), position: random.uint32() })),
  }),
  'checks-confirmed': (random) => ({
    results: random.list(() => ({ id: random.count(), status: random.text(), output: random.text() })),
  }),
  'different-history': (random) => ({ term: random.count(), appliedIndex: random.count() }),
  introduction: (random) => ({
    configured: [random.text(), random.text()],
    founders: [{ id: random.text(), incarnation: random.text(), restored: random.boolean() }],
    founded: random.boolean(),
    restored: random.boolean(),
    joins: random.boolean(),
    address: random.text(),
    membership: random.oneOf([null, membership(random)]),
    appliedIndex: random.count(),
    led: random.boolean(),
    featureLevel: random.integer(100),
  }),
  'operator-request': (random) => ({
    remove: random.text(),
    lead: random.text(),
    join: random.oneOf([null, { id: random.text(), incarnation: random.text(), address: random.text() }]),
  }),
};

export const messageTypes = Object.keys(generators) as PeerMessage['type'][];

export function randomMessage(type: PeerMessage['type'], random: SeededRandom): PeerMessage {
  return { ...generators[type](random), type } as PeerMessage;
}
