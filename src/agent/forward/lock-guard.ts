import type { Facilities } from '../../client/calls/facilities.ts';
import { lockReadsFailSeconds } from '../../shared/model/nodes/node-times.ts';
import { type MemberPool, probeTickMs } from './member-pool.ts';

/** A member can claim for this long that it has a leader, after it has lost it. */
const staleLeaderMs = 2_000;

/** Reads of keys and sessions fail when no member with a leader has been in reach for this time. An election is much shorter. */
export const unconfirmedMs = lockReadsFailSeconds * 1_000 - staleLeaderMs;

/** Even during an outage, a read gets this long, so that it can find that the outage is over. */
const minMs = 1_000;

/** A program that reads again within this time has been following its key all along. */
const gapMs = 3_000;

const calmProbeMs = 2_000;

export interface GuardedRead {
  /** This signal is aborted when the read must fail. */
  readonly signal: AbortSignal;
  /** @param isServed whether a member has served the read, which it does only after it has reached its leader */
  end(isServed: boolean): void;
}

/**
 * Fails the reads of a lock before the lock can pass on. Vault and `consul lock` learn that they have lost a lock only
 * from a failed read, and a connection that is cut fails no read by itself.
 */
export class LockGuard {
  readonly #pool: Pick<MemberPool, 'confirm' | 'confirmedAtMs'>;
  readonly #facilities: Facilities;
  #reads = 0;
  #lastEndMs = Number.NEGATIVE_INFINITY;
  /** No probes run while nobody reads, so the time before this one does not count. */
  #guardsSinceMs = 0;

  constructor(pool: Pick<MemberPool, 'confirm' | 'confirmedAtMs'>, facilities: Facilities) {
    this.#pool = pool;
    this.#facilities = facilities;
  }

  /** Probes are frequent once a confirmation is overdue, so that the end of an election is noticed at once. */
  readonly probeEveryMs = (): number => (this.#silentMs() > calmProbeMs + 2 * probeTickMs ? probeTickMs : calmProbeMs);

  begin(): GuardedRead {
    const facilities = this.#facilities;
    const beganMs = facilities.monotonicMs();
    if (this.#reads++ === 0 && beganMs - this.#lastEndMs > gapMs) this.#guardsSinceMs = beganMs;
    const failing = new AbortController();
    const check = () => {
      const leftMs = unconfirmedMs - this.#silentMs();
      if (leftMs > 0) cancel = facilities.after(leftMs, check);
      else failing.abort(new Error('no member with a leader is in reach'));
    };
    let cancel = facilities.after(minMs, check);
    return {
      signal: failing.signal,
      end: (isServed) => {
        cancel();
        this.#reads--;
        this.#lastEndMs = facilities.monotonicMs();
        if (isServed) this.#pool.confirm(beganMs);
      },
    };
  }

  #silentMs(): number {
    return this.#facilities.monotonicMs() - Math.max(this.#pool.confirmedAtMs, this.#guardsSinceMs);
  }
}
