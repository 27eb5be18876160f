import type { ReadState } from '../../consensus/raft/types.ts';
import type { Clock, Random } from '../../shared/base/clock.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import { noLeader, unconfirmed } from './call-errors.ts';
import type { LogProgress, Resolvers } from './call-types.ts';
import { isUpToDate } from './replicated-log.ts';

interface Reader extends Resolvers<void> {
  /** The read waits until this time even if there is no leader or this member is not up to date. */
  readonly patientUntilMs: number;
  readonly deadlineMs: number;
}

/** Reads that share a read index (dissertation, section 6.4). Its id is the context of the request. */
interface ReadGroup {
  readonly id: number;
  callers: Reader[];
  /**
   * When the read index was requested. Once this member has applied that index, its state is at least as new as this
   * time.
   */
  readonly askedMs: number;
  isSent: boolean;
  /** The read index, once a quorum has confirmed it, and `null` before that. */
  index: number | null;
}

/** The linearizable reads that wait for a read index, and then until this member has applied that index. */
export class PendingReads {
  readonly #position: LogProgress;
  readonly #clock: Clock;
  /** All groups by their context, in the order of their arrival. */
  readonly #groups = new Map<number, ReadGroup>();
  /** The reads that have their index, and wait until this member has applied it. */
  readonly #confirmed = new Set<ReadGroup>();
  /** The reads that have no group yet. */
  #readers: Reader[] = [];
  /** The context of the last request for a read index, or `null` if that request has its response. */
  #unanswered: number | null = null;
  /** Whether a tick has passed since the leader was last asked for a read index. */
  #hasTicked = false;
  /** The last of the reads that have no group yet. Further reads with the same timeouts share its promise. */
  #lastRead: { readonly timeoutMs: number; readonly leaderWaitMs: number; readonly done: Promise<void> } | null = null;
  #nextContext: number;
  #caughtUpAtMs: number | null = null;

  constructor(position: LogProgress, clock: Clock, random: Random) {
    this.#position = position;
    this.#clock = clock;
    // The first context is random, so that a response to an earlier process of this member cannot match (read context
    // reuse).
    this.#nextContext = random.integer(2 ** 20) * 2 ** 32;
  }

  get caughtUpAtMs(): number | null {
    return this.#caughtUpAtMs;
  }

  add(timeoutMs: number, leaderWaitMs: number): Promise<void> {
    const last = this.#lastRead;
    if (last?.timeoutMs === timeoutMs && last.leaderWaitMs === leaderWaitMs) return last.done;
    const nowMs = this.#clock.monotonicMs();
    const patientUntilMs = nowMs + Math.min(leaderWaitMs, timeoutMs);
    const done = new Promise<void>((resolve, fail) => {
      this.#readers.push({ resolve, fail, patientUntilMs, deadlineMs: nowMs + timeoutMs });
    });
    this.#lastRead = { timeoutMs, leaderWaitMs, done };
    return done;
  }

  /**
   * A round to the leader costs as much as 20 lookups. So reads gather while the last round is under way, but only until a tick.
   * @param isBusy this member still responds to earlier reads. They gather then, too
   * @returns the context under which to ask for a read index; `null` if none is needed yet
   */
  take(isBusy: boolean): number | null {
    if (!this.mayAsk || (isBusy && !this.#hasTicked)) return null;
    this.#hasTicked = false;
    const id = this.#nextContext++;
    this.#unanswered = id;
    const askedMs = this.#clock.monotonicMs();
    this.#groups.set(id, { id, callers: this.#takeReaders(), askedMs, isSent: true, index: null });
    return id;
  }

  get mayAsk(): boolean {
    return this.#readers.length > 0 && (this.#unanswered === null || this.#hasTicked);
  }

  /** Later reads must not share a read index that was requested before they began. */
  #takeReaders(): Reader[] {
    const readers = this.#readers;
    this.#readers = [];
    this.#lastRead = null;
    return readers;
  }

  confirmed({ context, index }: ReadState): void {
    if (context === this.#unanswered) this.#unanswered = null;
    const group = this.#groups.get(context);
    if (!group?.isSent || group.index !== null) return;
    group.index = index;
    if (index === null) group.isSent = false;
    else this.#confirmed.add(group);
  }

  /** Ends the reads whose index this member has applied. */
  endApplied(): void {
    for (const group of this.#confirmed) {
      if ((group.index ?? 0) > this.#position.appliedIndex) continue;
      this.#caughtUpAtMs = Math.max(this.#caughtUpAtMs ?? group.askedMs, group.askedMs);
      this.#remove(group);
      for (const reader of group.callers) reader.resolve();
    }
  }

  /** Fails the reads that have waited too long, and lets the reads of a lost request ask again. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#hasTicked = true;
    this.#readers = this.#inTime(this.#takeReaders(), nowMs);
    for (const group of this.#groups.values()) {
      group.callers = this.#inTime(group.callers, nowMs);
      // The readers of a lost request get a new group, because no context is used twice.
      if (!group.isSent) this.#readers = this.#readers.concat(group.callers);
      if (!group.isSent || group.callers.length === 0) this.#remove(group);
    }
  }

  /** Returns the readers that may still wait, and fails the other readers. */
  #inTime(readers: readonly Reader[], nowMs: number): Reader[] {
    const isLeaderless = this.#position.leaderId === null;
    const isFollowing = !isLeaderless && isUpToDate(this.#caughtUpAtMs, nowMs);
    return readers.filter(({ fail, patientUntilMs, deadlineMs }) => {
      if (nowMs < (isFollowing ? deadlineMs : patientUntilMs)) return true;
      fail(isLeaderless ? noLeader(this.#position.hasLeft) : unconfirmed());
      return false;
    });
  }

  failAll(error: RegistryError): void {
    for (const reader of this.#takeReaders()) reader.fail(error);
    for (const group of this.#groups.values()) {
      this.#remove(group);
      for (const reader of group.callers) reader.fail(error);
    }
  }

  #remove(group: ReadGroup): void {
    this.#groups.delete(group.id);
    this.#confirmed.delete(group);
  }
}
