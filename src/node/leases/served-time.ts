import { roundMs, type Served } from '../../base/runtime/backlog.ts';
import type { NodeId } from '../../raft/types.ts';
import type { MemberSettings } from '../context/settings.ts';

interface Account extends Served {
  readonly heardMs: number;
  /** Earned, and not yet taken by the lease clock. */
  creditMs: number;
}

/** At the leader: the lease time that each member has earned. The lease clock runs only as fast as the slowest one earns. */
export class ServedTime {
  /** The member that limited the last `take`; `null` if none did. */
  slowest: NodeId | null = null;
  readonly #accounts = new Map<NodeId, Account>();
  readonly #nowMs: () => number;
  /** Bridges the time between two reports, which travel with the heartbeats of Raft. */
  readonly #maxCreditMs: number;
  /** A member that is silent for longer has failed. Its clients have to use another one. */
  readonly #silentMs: number;

  constructor(nowMs: () => number, settings: Pick<MemberSettings, 'raftHeartbeatMs' | 'electionTimeoutMs'>) {
    this.#nowMs = nowMs;
    this.#maxCreditMs = roundMs + 2 * settings.raftHeartbeatMs;
    this.#silentMs = 2 * settings.electionTimeoutMs;
  }

  heard(from: NodeId, { servedMs, cleanMs }: Served): void {
    const last = this.#accounts.get(from);
    // A new process begins at 0.
    const earnedMs = last ? last.creditMs + Math.max(0, servedMs - last.servedMs) : this.#maxCreditMs;
    const creditMs = Math.min(earnedMs, this.#maxCreditMs);
    this.#accounts.set(from, { servedMs, cleanMs, creditMs, heardMs: this.#nowMs() });
  }

  /** The member no longer counts. */
  forget(id: NodeId): void {
    this.#accounts.delete(id);
  }

  /** @returns the part of `wantedMs` that all members have earned */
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

  /** For how long no member has lost a heartbeat. */
  get cleanMs(): number {
    let leastMs = Number.POSITIVE_INFINITY;
    for (const { cleanMs } of this.#accounts.values()) leastMs = Math.min(leastMs, cleanMs);
    return leastMs;
  }
}
