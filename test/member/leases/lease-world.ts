import type { RaftStatus } from '../../../src/consensus/raft/types.ts';
import { LeaseKeeper } from '../../../src/member/leases/lease-keeper.ts';
import { ServedTime } from '../../../src/member/leases/served-time.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import type { Command, Stamp } from '../../../src/shared/replicated/machine.ts';
import type { Metadata, Ttl } from '../../../src/shared/replicated/records.ts';
import { encodeCommand } from '../../../src/state/registry/commands.ts';
import { registration } from '../../harness/machine-driver.ts';
import { testContext } from '../test-context.ts';

export const tickMs = 100;
export const maxContactAgeTicks = 3;

const membership = { voters: ['a', 'b', 'c'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };

/**
 * One log, its state, and the lease keeper of whoever leads, on a clock that a test moves by hand. Proposals are stamped
 * as a member stamps them; the log takes them at once and applies them when it `commits`.
 */
export class LeaseWorld {
  readonly state = emptyState();
  /** Commands of the leader, in the order of the log. */
  readonly proposed: Command[] = [];
  keeper: LeaseKeeper;
  /** What the leader's core shows, as far as the lease keeper looks at it. */
  raft: RaftStatus = {
    id: 'a',
    term: 0,
    role: 'leader',
    leaderId: 'a',
    votedFor: 'a',
    commitIndex: 0,
    lastIndex: 0,
    stableIndex: 0,
    appliedIndex: 0,
    logStart: { index: 0, term: 0 },
    snapshotIndex: 0,
    membership,
    termOpened: true,
    quorumContactAgeTicks: 0,
    roomBytes: Number.POSITIVE_INFINITY,
    leaderContactAgeTicks: 0,
    vouches: true,
    servingAgeTicks: 0,
    transferTarget: null,
    progress: [],
  };
  /** False: the disk hangs, or the followers are gone; entries wait in the log. */
  commits = true;
  /** False: the leader's proposals are refused. */
  takesProposals = true;
  wallMs = 1_700_000_000_000;
  readonly served = new ServedTime(() => this.wallMs, { raftHeartbeatMs: 100, electionTimeoutMs: 500 });
  #log: Uint8Array[] = [];

  readonly #graceSeconds: number;

  constructor(massSilenceGraceSeconds = 0) {
    this.#graceSeconds = massSilenceGraceSeconds;
    this.keeper = this.#newKeeper();
    this.lead();
  }

  #newKeeper(): LeaseKeeper {
    const propose = (command: Command) => {
      if (!this.takesProposals) return;
      this.proposed.push(command);
      this.append(command);
    };
    const clock = { ...systemClock, wallMs: () => this.wallMs };
    const settings = { tickMs, raftHeartbeatMs: tickMs, massSilenceGraceSeconds: this.#graceSeconds };
    return new LeaseKeeper(testContext({ settings, facilities: { clock }, propose }), this.served);
  }

  /** Another member is elected: it has the log and nothing else of its predecessor. Its first tick begins its term. */
  lead(coldStart = false): void {
    this.keeper = this.#newKeeper();
    this.raft = { ...this.raft, term: this.raft.term + 1 };
    this.append({ type: 'open-term', term: this.raft.term, coldStart });
    this.tick(0);
  }

  /** Puts a command into the log, stamped by the leader. */
  append(command: Command, requestId = ''): void {
    const stamp: Stamp = { wallMs: this.wallMs, leaseMs: this.keeper.stampMs(this.state) };
    this.#log.push(encodeCommand(requestId, command, stamp));
    this.raft = { ...this.raft, lastIndex: this.state.appliedIndex + this.#log.length };
    this.commit();
  }

  /** Applies what waits, where the log commits. */
  commit(): void {
    if (this.commits) this.applyNext(this.#log.length);
  }

  /** Applies this many of the waiting entries, as a member does that has too little CPU time. */
  applyNext(count: number): void {
    for (const data of this.#log.splice(0, count)) {
      for (const { type, instance } of this.state.apply(this.state.appliedIndex + 1, data).events) {
        if (type === 'registered' || type === 'updated') this.keeper.registered(instance);
      }
      for (const change of this.state.takeLockChanges())
        if (change.type === 'lease-begun') this.keeper.begun(change.lease);
    }
  }

  tick(elapsedMs: number): void {
    this.keeper.tick(elapsedMs, this.raft, this.state);
  }

  /** Time goes by, in ticks as a member takes them; after each, `during` may do something. */
  pass(durationMs: number, during: () => void = () => {}): void {
    for (let passedMs = 0; passedMs < durationMs; passedMs += tickMs) {
      this.wallMs += tickMs;
      this.tick(tickMs);
      during();
    }
  }

  register(id: string, ttl: Partial<Ttl> = {}, metadata: Metadata = {}): number {
    const whole = registration('svc', id, metadata);
    const command = { ...whole, ttl: { ...whole.ttl, ...ttl } };
    this.append({ type: 'register', registration: command, validateDependencies: false });
    return this.state.catalog.find('svc', id)?.leaseId ?? 0;
  }

  heartbeat(...leaseIds: readonly number[]): void {
    this.append({ type: 'heartbeats', leaseIds });
  }

  /** `gone` for what is not listed. */
  statusOf(id: string): string {
    return this.state.catalog.find('svc', id)?.status ?? 'gone';
  }

  /** How much lease time goes by until the instance has another status. */
  untilChange(id: string, limitMs = 200_000): { readonly to: string; readonly afterMs: number } {
    const before = this.statusOf(id);
    for (let afterMs = tickMs; afterMs <= limitMs; afterMs += tickMs) {
      this.pass(tickMs);
      if (this.statusOf(id) !== before) return { to: this.statusOf(id), afterMs };
    }
    throw new Error(`${id} stayed ${before} for ${limitMs} ms.`);
  }

  get expiries(): number {
    return this.proposed.filter((command) => command.type === 'expire').length;
  }
}
