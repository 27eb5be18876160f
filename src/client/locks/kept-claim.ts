import type { ClaimKey, ClaimRequest } from '../../shared/model/locks/lock-service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { ClaimRecord } from '../../shared/replicated/locks/locks.ts';
import { newIdempotencyKey } from '../calls/arguments.ts';
import { isMembersNotFound } from '../calls/call-errors.ts';
import { Ending } from '../calls/ending.ts';
import { type Facilities, sleep } from '../calls/facilities.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { renewalShare, renewalTimeoutMs, retryMs } from './tenure.ts';

/** A long poll at a member that hangs is given up after about this time. Until then, the renewals report each change. */
const maxPollSeconds = 30;

/** The least time between two long polls that bring no news. */
const pollPauseMs = 500;

/** The time limit of a release. A program that ends has little time, and its claim expires anyway. */
const maxReleaseMs = 3_000;

export type WantedLock = Omit<ClaimRequest, 'claim_id'>;

/** One claim at the registry. It is renewed, and its state is followed, until it ends or is released. */
export class KeptClaim {
  /** This function is called after each response about the claim, and after each renewal that failed. */
  onNews: () => void = () => {};
  readonly #calls: RegistryCalls;
  readonly #facilities: Facilities;
  readonly #key: ClaimKey;
  readonly #request: ClaimRequest;
  readonly #stopping = new AbortController();
  #renewNow = new AbortController();
  #record: ClaimRecord | null = null;
  #renewedAtMs = Number.NEGATIVE_INFINITY;
  #hasEnded = false;
  #failure: unknown = null;
  /** False if the registry is known to have no such claim, so that there is nothing to release. */
  #mayExist = true;

  constructor(calls: RegistryCalls, wanted: WantedLock) {
    this.#calls = calls;
    this.#facilities = calls.facilities;
    const claim_id = newIdempotencyKey(calls.facilities) + newIdempotencyKey(calls.facilities);
    this.#key = { name: wanted.name, claim_id };
    this.#request = { ...wanted, claim_id };
  }

  /** The latest state that the registry has reported, or `null` before its first response. */
  get record(): ClaimRecord | null {
    return this.#record;
  }

  /** When the last acknowledged renewal was sent. The first request counts as a renewal. */
  get renewedAtMs(): number {
    return this.#renewedAtMs;
  }

  /** Whether the registry has ended or revoked the claim. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** The error of the latest renewal, or `null` if it succeeded. */
  get failure(): unknown {
    return this.#failure;
  }

  /** Adds the claim to the lock's queue. @throws RegistryError, or the reason of the signal */
  async send(signal: AbortSignal): Promise<void> {
    const sentAtMs = this.#facilities.monotonicMs();
    const record = await this.#calls.locks.claim(this.#request, { signal }).catch((error: unknown) => {
      this.#mayExist = !(error instanceof RegistryError) || ['outcome_unknown', 'client_closed'].includes(error.code);
      throw error;
    });
    this.#mayExist = record.state !== 'refused';
    this.#take(record, sentAtMs);
    if (!this.#mayExist) return;
    void this.#keepRenewing(record.ttl * 1_000);
    void this.#keepPolling(record.ttl);
    // The only known member may have stopped when the first renewal is due.
    this.#calls.discover();
  }

  /** Ends the renewals and the long polls. The claim stays at the registry until it is released or expires. */
  stop(): void {
    this.#stopping.abort();
  }

  /** @returns false if no member has confirmed the release, so the claim may stay until it expires */
  async release(): Promise<boolean> {
    this.stop();
    if (!this.#mayExist) return true;
    const timeoutMs = Math.min(this.#calls.timeoutMs, maxReleaseMs);
    return this.#calls.locks.release(this.#key, { timeoutMs }).then(
      () => true,
      () => false,
    );
  }

  get #isActive(): boolean {
    return !this.#stopping.signal.aborted && !this.#calls.closing.aborted;
  }

  /** Never rejects. */
  async #keepRenewing(ttlMs: number): Promise<void> {
    const { signal } = this.#stopping;
    const timeoutMs = renewalTimeoutMs(ttlMs, this.#calls.timeoutMs);
    while (this.#isActive) {
      const dueInMs = this.#renewedAtMs + ttlMs * renewalShare - this.#facilities.monotonicMs();
      const waiting = new Ending([signal, this.#renewNow.signal]);
      await sleep(this.#facilities, this.#failure ? retryMs(ttlMs, this.#facilities) : dueInMs, waiting.signal);
      waiting.release();
      this.#renewNow = new AbortController();
      const tokenBefore = this.#record?.fencing_token;
      const sentAtMs = this.#facilities.monotonicMs();
      try {
        const record = await this.#calls.locks.renew(this.#key, { timeoutMs, signal });
        this.#failure = null;
        // A late copy of the first request can create the claim again after it has ended. That is another grant.
        if (tokenBefore !== undefined && record.state !== 'revoked' && record.fencing_token !== tokenBefore)
          this.#end();
        else this.#take(record, sentAtMs);
      } catch (error) {
        if (!this.#isActive) return;
        if (isMembersNotFound(error)) return this.#end();
        this.#failure = error;
        this.onNews();
      }
    }
  }

  /** Learns of a grant or a revocation without waiting for the next renewal. Never rejects. */
  async #keepPolling(ttl: number): Promise<void> {
    const { signal } = this.#stopping;
    const wait_seconds = Math.min(maxPollSeconds, Math.ceil(ttl));
    while (this.#isActive) {
      const state = this.#record?.state;
      const sentAtMs = this.#facilities.monotonicMs();
      try {
        this.#take(await this.#calls.locks.awaitClaim({ ...this.#key, state, wait_seconds }, { signal }));
      } catch (error) {
        // A renewal decides whether the claim has ended, because it is never answered from an old state.
        if (isMembersNotFound(error)) this.#renewNow.abort();
      }
      if (this.#record?.state !== state) continue;
      await sleep(this.#facilities, sentAtMs + pollPauseMs - this.#facilities.monotonicMs(), signal);
    }
  }

  /** @param sentAtMs when the request was sent, if it has renewed the claim */
  #take(record: ClaimRecord, sentAtMs = Number.NEGATIVE_INFINITY): void {
    if (record.state === 'revoked') {
      this.#record = record;
      this.#end();
      return;
    }
    this.#renewedAtMs = Math.max(this.#renewedAtMs, sentAtMs);
    // A renewal and a long poll can overtake each other, but a claim never returns to the queue.
    if (this.#record === null || this.#record.state === 'waiting') this.#record = record;
    this.onNews();
  }

  #end(): void {
    this.#hasEnded = true;
    this.stop();
    this.onNews();
  }
}
