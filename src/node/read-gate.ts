import type { NodeId, ReadState } from '../raft/types.ts';
import { RegistryError } from '../registry/errors.ts';
import { noLeader } from './write-queue.ts';

const upToDateMs = 4_000;

/**
 * Whether a member whose state was confirmed at `levelAtMs` still counts as up to date. Otherwise it is unhealthy and ends
 * its watches and long polls.
 */
export function isUpToDate(levelAtMs: number | null, nowMs: number): boolean {
  return levelAtMs !== null && nowMs - levelAtMs <= upToDateMs;
}

interface Round {
  /** When the reads of this round had all begun and the question had not left: what the answer is as new as. */
  readonly askedMs: number;
  readonly reads: WaitingRead[];
}

interface WaitingRead {
  readonly resolve: () => void;
  readonly fail: (error: RegistryError) => void;
  /** Until then it waits for a leader, and for a member that is not up to date. */
  readonly patientUntilMs: number;
  readonly deadlineMs: number;
}

export interface ReadGateHost {
  nowMs(): number;
  /** Asks the core for a read index under a context that this process never used before. */
  readIndex(context: number): void;
  appliedIndex(): number;
  /** As this member knows it. */
  leaderId(): NodeId | null;
  /** Whether this member was removed from the cluster. */
  hasLeft?(): boolean;
  wake(): void;
}

/**
 * Makes reads linearizable (dissertation, section 6.4): a read waits until a quorum confirmed a commit index after the
 * read began, and until this member has applied that index. All reads that arrive in one turn share one round.
 */
export class ReadGate {
  readonly #host: ReadGateHost;
  #nextContext: number;
  #arriving: WaitingRead[] = [];
  readonly #asked = new Map<number, Round>();
  /** Confirmed, waiting for the state machine; ascending by index except for late answers. */
  #confirmed: { readonly index: number; readonly round: Round }[] = [];
  /** Could not be confirmed; tried again at the next tick, while an election goes on. */
  #retryLater: WaitingRead[] = [];
  #levelAtMs: number | null = null;
  #closed: RegistryError | null = null;

  /** @param firstContext at random, so that no answer to an earlier process under this name can match (read context reuse) */
  constructor(host: ReadGateHost, firstContext: number) {
    this.#host = host;
    this.#nextContext = firstContext;
  }

  /**
   * A moment on the monotonic clock by which this member's state was at least as new as the whole cluster's; `null`
   * while that was never shown since the process started (reads before catch-up).
   */
  get levelAtMs(): number | null {
    return this.#levelAtMs;
  }

  /**
   * Resolves when this member's state is at least as new as everything that was acknowledged before the call.
   * @param leaderWaitMs without a leader, or while this member catches up after an absence, the read fails sooner: other
   *   members can respond
   * @throws RegistryError `service_unavailable` when that could not be confirmed in time
   */
  level(timeoutMs: number, leaderWaitMs = timeoutMs): Promise<void> {
    if (this.#closed) return Promise.reject(this.#closed);
    return new Promise((resolve, fail) => {
      const nowMs = this.#host.nowMs();
      const patientUntilMs = nowMs + Math.min(leaderWaitMs, timeoutMs);
      this.#arriving.push({ resolve, fail, patientUntilMs, deadlineMs: nowMs + timeoutMs });
      this.#host.wake();
    });
  }

  /**
   * Confirms that this member is up to date. The timeout is as long as a confirmation counts: a shorter one would never
   * confirm a member that applies entries late.
   */
  confirm(): Promise<void> {
    return this.level(upToDateMs);
  }

  /** Begins one round for every read that arrived since the last. */
  flush(): void {
    if (this.#arriving.length === 0) return;
    const context = this.#nextContext++;
    this.#asked.set(context, { askedMs: this.#host.nowMs(), reads: this.#arriving });
    this.#arriving = [];
    this.#host.readIndex(context);
  }

  answered(states: readonly ReadState[]): void {
    for (const { context, index } of states) {
      const round = this.#asked.get(context);
      if (!round) continue;
      this.#asked.delete(context);
      if (index === null) this.#retryLater.push(...round.reads);
      else this.#confirmed.push({ index, round });
    }
    this.applied();
  }

  /** The state machine moved. */
  applied(): void {
    if (this.#confirmed.length === 0) return;
    const appliedIndex = this.#host.appliedIndex();
    this.#confirmed = this.#confirmed.filter(({ index, round }) => {
      if (index > appliedIndex) return true;
      this.#levelAtMs = Math.max(this.#levelAtMs ?? round.askedMs, round.askedMs);
      for (const read of round.reads) read.resolve();
      return false;
    });
  }

  tick(): void {
    const nowMs = this.#host.nowMs();
    const isLeaderless = this.#host.leaderId() === null;
    const isFollowing = !isLeaderless && isUpToDate(this.#levelAtMs, nowMs);
    const inTime = ({ fail, patientUntilMs, deadlineMs }: WaitingRead) => {
      if (nowMs < (isFollowing ? deadlineMs : patientUntilMs)) return true;
      fail(isLeaderless ? noLeader(this.#host.hasLeft?.()) : unconfirmed());
      return false;
    };
    this.#arriving = [...this.#arriving, ...this.#retryLater].filter(inTime);
    this.#retryLater = [];
    for (const [context, { askedMs, reads }] of this.#asked) {
      const kept = reads.filter(inTime);
      if (kept.length === 0) this.#asked.delete(context);
      else if (kept.length < reads.length) this.#asked.set(context, { askedMs, reads: kept });
    }
    this.#confirmed = this.#confirmed
      .map(({ index, round }) => ({ index, round: { ...round, reads: round.reads.filter(inTime) } }))
      .filter(({ round }) => round.reads.length > 0);
    if (this.#arriving.length > 0) this.#host.wake();
  }

  close(error: RegistryError): void {
    this.#closed = error;
    for (const read of [...this.#arriving, ...this.#retryLater]) read.fail(error);
    for (const { reads } of this.#asked.values()) for (const read of reads) read.fail(error);
    for (const { round } of this.#confirmed) for (const read of round.reads) read.fail(error);
    this.#arriving = [];
    this.#retryLater = [];
    this.#asked.clear();
    this.#confirmed = [];
  }
}

function unconfirmed(): RegistryError {
  return new RegistryError(
    'service_unavailable',
    'This member could not confirm in time that its data is up to date. It may be starting, or the cluster is overloaded. Retry in a moment.',
    { retryAfterSeconds: 1 },
  );
}
