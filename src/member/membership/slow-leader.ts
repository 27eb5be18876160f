import type { RaftStatus } from '../../consensus/raft/types.ts';
import type { MemberContext, Reports } from '../context/member-context.ts';
import { maxTickCreditMs } from '../context/settings.ts';
import { successorOf } from './membership-keeper.ts';

/** A disk that stores an entry within this time does not stop the lease clock. */
const harmlessMs = 250;

/**
 * The leader's disk is much slower if it needs this many times as long for an entry as a majority without it. Equal
 * disks differ by a factor of up to two, because an entry may have to wait for the previous write.
 */
const slowerFactor = 4;

/** The leader hands over when the cluster has waited this long for its disk. */
const patienceMs = 3_000;

/** The waiting time is forgotten at this share of real time, so that rare stalls do not add up. */
const forgettingSpeed = 0.25;

/** A log entry whose way to the disks is being timed. */
interface Sample {
  readonly index: number;
  /** How far the leader had stored its log when the entry was new. */
  readonly stableIndex: number;
  ageMs: number;
  /** The age at which the entry was committed, or its current age until then. */
  commitMs: number;
}

/**
 * Hands the leadership over if this member's disk stays much slower than the disks of a majority. A leader applies only
 * the entries that it has stored, so its disk can stop the lease clock although the others commit everything at once.
 * A disk that hangs completely is a matter for the Raft core: see `writeStallTicks`.
 */
export class SlowLeader {
  readonly #context: MemberContext;
  readonly #reports: Pick<Reports, 'isDrained'>;
  #sample: Sample | null = null;
  #lastIndex = 0;
  /** The time that the cluster has recently waited for this disk, without the current sample. */
  #waitedMs = 0;

  constructor(context: MemberContext, reports: Pick<Reports, 'isDrained'>) {
    this.#context = context;
    this.#reports = reports;
  }

  /** @param elapsedMs the time since the previous tick */
  tick(elapsedMs: number, raft: RaftStatus): void {
    if (raft.role !== 'leader' || raft.transferTarget !== null) {
      this.#sample = null;
      this.#waitedMs = 0;
    } else {
      // A pause of the process says nothing about its disk.
      this.#measure(Math.min(elapsedMs, maxTickCreditMs), raft);
      // Only a new entry gives all disks the same start.
      if (raft.lastIndex > Math.max(this.#lastIndex, raft.stableIndex))
        this.#sample ??= { index: raft.lastIndex, stableIndex: raft.stableIndex, ageMs: 0, commitMs: 0 };
    }
    this.#lastIndex = raft.lastIndex;
  }

  #measure(elapsedMs: number, raft: RaftStatus): void {
    const sample = this.#sample;
    if (!sample) {
      this.#forget(elapsedMs);
      return;
    }
    sample.ageMs += elapsedMs;
    if (raft.commitIndex < sample.index) sample.commitMs = sample.ageMs;
    const isSlow = sample.ageMs >= Math.max(harmlessMs, slowerFactor * sample.commitMs);
    const waitedMs = this.#waitedMs + sample.ageMs;
    const hasWritten = this.#waitedMs > 0 || raft.stableIndex > sample.stableIndex;
    if (isSlow && hasWritten && waitedMs >= patienceMs) this.#handOver(sample, raft);
    if (raft.stableIndex < sample.index) return;
    this.#sample = null;
    if (isSlow) this.#waitedMs = waitedMs;
    // The other disks are slow too, so another leader would not help.
    else if (sample.commitMs >= harmlessMs) this.#waitedMs = 0;
    else this.#forget(sample.ageMs);
  }

  #forget(elapsedMs: number): void {
    this.#waitedMs = Math.max(0, this.#waitedMs - elapsedMs * forgettingSpeed);
  }

  #handOver({ index }: Sample, raft: RaftStatus): void {
    const faster = raft.progress.filter(({ matchIndex }) => matchIndex >= index);
    const successor = successorOf({ ...raft, progress: faster }, this.#reports);
    if (successor === null) return;
    this.#context.facilities.logger.warn(
      { successor },
      'handing over the leadership, because the disk of this member is much slower than the others; check the disk',
    );
    this.#context.raft.transferLeadership(successor);
  }
}
