import type { NodeId } from '../../consensus/raft/types.ts';
import { type LeaseProgress, roundMs } from '../../shared/base/runtime/backlog.ts';
import type { MemberSettings } from '../context/settings.ts';

interface Account extends LeaseProgress {
  readonly heardMs: number;
  /** The remaining time by which this member allows the lease clock to advance. */
  creditMs: number;
}

/**
 * Runs on the leader, and tracks by how much each member allows the lease clock to advance. An overloaded member allows
 * less than real time, and the clock follows the slowest member.
 */
export class ServedTime {
  /** The member that limited the last `take`; `null` if none did. */
  slowest: NodeId | null = null;
  readonly #accounts = new Map<NodeId, Account>();
  readonly #nowMs: () => number;
  /**
   * A member can save up at most this much credit. It covers the time between two reports, which travel with Raft
   * heartbeats.
   */
  readonly #maxCreditMs: number;
  /**
   * A member that sends no report for this long counts as failed, and no longer slows the clock. Its clients must use
   * another member.
   */
  readonly #silentMs: number;

  constructor(nowMs: () => number, settings: Pick<MemberSettings, 'raftHeartbeatMs' | 'electionTimeoutMs'>) {
    this.#nowMs = nowMs;
    this.#maxCreditMs = roundMs + 2 * settings.raftHeartbeatMs;
    this.#silentMs = 2 * settings.electionTimeoutMs;
  }

  heard(from: NodeId, { servedMs, cleanMs }: LeaseProgress): void {
    const last = this.#accounts.get(from);
    // The counter of a restarted member begins at 0 again, so the difference can be negative.
    const earnedMs = last ? last.creditMs + Math.max(0, servedMs - last.servedMs) : this.#maxCreditMs;
    const creditMs = Math.min(earnedMs, this.#maxCreditMs);
    this.#accounts.set(from, { servedMs, cleanMs, creditMs, heardMs: this.#nowMs() });
  }

  /** Stops the member from limiting the lease clock, until it reports again. */
  forget(id: NodeId): void {
    this.#accounts.delete(id);
  }

  /**
   * Returns by how much the lease clock may advance, up to `wantedMs`, and deducts that from the credit of every
   * member.
   */
  take(wantedMs: number): number {
    const failedAtMs = this.#nowMs() - this.#silentMs;
    let takenMs = wantedMs;
    this.slowest = null;
    for (const [id, { heardMs, creditMs }] of this.#accounts) {
      if (heardMs < failedAtMs) this.#accounts.delete(id);
      else if (creditMs < takenMs) {
        takenMs = creditMs;
        this.slowest = id;
      }
    }
    for (const account of this.#accounts.values()) account.creditMs -= takenMs;
    return takenMs;
  }

  /** The time on the lease clock since any member last may have lost a heartbeat. */
  get cleanMs(): number {
    let minMs = Number.POSITIVE_INFINITY;
    for (const { cleanMs } of this.#accounts.values()) minMs = Math.min(minMs, cleanMs);
    return minMs;
  }
}
