import { maxTickCreditMs } from '../../../src/member/context/settings.ts';
import type { Standing } from './bids.ts';
import type { ClientSurroundings } from './surroundings.ts';

/** A client gives up after this share of its lease, counted from when it sent its last acknowledged renewal. */
const deadlineShare = 0.8;

/** The lease clock moves by ticks, so a lease can be shorter by one late tick and one regular tick of 100 ms. */
const toleranceMs = maxTickCreditMs + 100;

/** What is known about one bid, from its first request to its end. */
export interface Tenure {
  readonly lock: string;
  readonly id: string;
  readonly lifeMs: number;
  /** Whether the lock is granted in the order of the bids. */
  readonly isQueued: boolean;
  readonly sentMs: number;
  /** The greatest fencing token of any lock that a client had seen when the bid began. */
  readonly tokenFloor: number;
  acknowledgedMs?: number;
  /** When the client sent its last acknowledged renewal. */
  renewedMs?: number;
  hasHeld: boolean;
  token?: number | undefined;
  /** An operator has done something that takes the lock away, so an early loss is no bug. */
  mayLose: boolean;
}

/** Checks the guarantees of locks against what their clients see. It knows nothing about the state of the members. */
export class Tenures {
  readonly counts = { grants: 0, renewalsOfHolders: 0, lostLeases: 0 };
  readonly #surroundings: Pick<ClientSurroundings, 'nowMs' | 'violate'>;
  readonly #open = new Set<Tenure>();
  /** The tenures that have held each lock, in the order in which their clients learned of the grants. */
  readonly #holders = new Map<string, Tenure[]>();
  readonly #byToken = new Map<number, Tenure>();
  #greatestToken = 0;

  constructor(surroundings: Pick<ClientSurroundings, 'nowMs' | 'violate'>) {
    this.#surroundings = surroundings;
  }

  grantsOf(lock: string): number {
    return this.#holders.get(lock)?.length ?? 0;
  }

  /** Call it before the first request of a bid is sent. */
  begin(bid: Pick<Tenure, 'lock' | 'id' | 'lifeMs' | 'isQueued'>): Tenure {
    const known = { sentMs: this.#surroundings.nowMs(), tokenFloor: this.#greatestToken };
    const tenure = { ...bid, ...known, hasHeld: false, mayLose: false };
    this.#open.add(tenure);
    return tenure;
  }

  /** The client has stopped its work for good. Call it before the client releases the lock. */
  stop(tenure: Tenure): void {
    this.#open.delete(tenure);
  }

  /** A restore ends every lease. The next holder must still wait until the previous one has stopped. */
  excuseLosses(): void {
    for (const tenure of this.#open) tenure.mayLose = true;
  }

  /**
   * Checks the response to a request that was sent at `sentMs`.
   * @returns whether the bid goes on
   */
  observe(tenure: Tenure, { state, token }: Standing, sentMs: number): boolean {
    const nowMs = this.#surroundings.nowMs();
    if (state === 'revoked') return false;
    if (state === 'ended' || (tenure.hasHeld && (state === 'waiting' || token !== tenure.token))) {
      this.counts.lostLeases++;
      if (!tenure.mayLose && nowMs < guaranteedUntilMs(tenure))
        this.#surroundings.violate('early-end', `${this.#describe(tenure)} has lost its lease or its lock`);
      return false;
    }
    tenure.acknowledgedMs ??= nowMs;
    tenure.renewedMs = sentMs;
    // A response that arrives after the deadline says nothing about the present, so the client does not act on it.
    if (state === 'waiting' || nowMs >= deadlineMs(tenure)) return true;
    this.#checkAlone(tenure, nowMs);
    if (tenure.hasHeld) this.counts.renewalsOfHolders++;
    else this.#grant(tenure, token);
    return true;
  }

  #checkAlone(tenure: Tenure, nowMs: number): void {
    for (const other of this.#open) {
      if (other === tenure || other.lock !== tenure.lock || !other.hasHeld || nowMs >= guaranteedUntilMs(other))
        continue;
      const check = nowMs < deadlineMs(other) ? 'two-holders' : 'early-end';
      this.#surroundings.violate(check, `${tenure.id} holds the lock, and so does ${this.#describe(other)}`);
    }
  }

  #grant(tenure: Tenure, token: number | undefined): void {
    const holders = this.#holders.get(tenure.lock) ?? [];
    const previous = holders.at(-1);
    const { violate } = this.#surroundings;
    if (tenure.isQueued && previous && previous.sentMs > (tenure.acknowledgedMs ?? 0))
      violate('lock-order', `${previous.id} got ${tenure.lock} before ${tenure.id}, which was waiting when it came`);
    if (token !== undefined) {
      const floor = Math.max(tenure.tokenFloor, previous?.token ?? 0);
      const twin = this.#byToken.get(token);
      if (twin) violate('fencing-token', `${twin.id} and ${tenure.id} both have the token ${token}`);
      else if (token <= floor) violate('fencing-token', `${tenure.id} has the token ${token} after ${floor} was seen`);
      this.#byToken.set(token, tenure);
      this.#greatestToken = Math.max(this.#greatestToken, token);
    }
    Object.assign(tenure, { hasHeld: true, token });
    holders.push(tenure);
    this.#holders.set(tenure.lock, holders);
    this.counts.grants++;
  }

  #describe({ id, lock, lifeMs, renewedMs = 0 }: Tenure): string {
    const ageMs = Math.round(this.#surroundings.nowMs() - renewedMs);
    return `${id} (${lock}, a lease of ${lifeMs} ms that it renewed ${ageMs} ms ago)`;
  }
}

function deadlineMs({ renewedMs = Number.NEGATIVE_INFINITY, lifeMs }: Tenure): number {
  return renewedMs + deadlineShare * lifeMs;
}

function guaranteedUntilMs({ renewedMs = Number.NEGATIVE_INFINITY, lifeMs }: Tenure): number {
  return renewedMs + Math.max(deadlineShare * lifeMs, lifeMs - toleranceMs);
}
