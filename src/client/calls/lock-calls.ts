import type { ClaimWait, LockService, LocksPage } from '../../shared/model/locks/lock-service.ts';
import type { CallOptions, ReadOptions, ReadResponse } from '../../shared/model/service.ts';
import type { ClaimRecord, LockRecord, LocksQuery } from '../../shared/replicated/locks/locks.ts';
import { newIdempotencyKey } from './arguments.ts';
import { type Attempts, type Rules, read, shareOfWait } from './attempts.ts';
import { checkClaim, checkLocksQuery, checkRevocation } from './lock-arguments.ts';

/** A late renewal costs the lock, so it must not wait for other requests. */
const renewal: Rules<never> = { isWrite: true, isUnlimited: true, expectsNotFound: true };
const release: Rules<never> = { isWrite: true, isUnlimited: true, outlivesClose: true };

/** Sends each request for a lock to a member that works. The claim's id makes the requests safe to repeat. */
export class LockCalls implements LockService {
  readonly #attempts: Attempts;

  constructor(attempts: Attempts) {
    this.#attempts = attempts;
  }

  async claim(request: unknown, options: CallOptions = {}): Promise<ClaimRecord> {
    const claim = checkClaim(request, 'environment', 'owner', 'ttl', 'queue');
    return this.#attempts.call(options, { isWrite: true }, ({ locks }, attempt) => locks.claim(claim, attempt));
  }

  async renew(key: unknown, options: CallOptions = {}): Promise<ClaimRecord> {
    const claim = checkClaim(key);
    return this.#attempts.call(options, renewal, ({ locks }, attempt) => locks.renew(claim, attempt));
  }

  async awaitClaim(request: unknown, options: CallOptions = {}): Promise<ClaimRecord> {
    const { wait_seconds = 0, ...claim }: ClaimWait = checkClaim(request, 'state', 'wait_seconds');
    const waitMs = wait_seconds * 1_000;
    const rules = { isWrite: false, isUnlimited: true, expectsNotFound: true, waitMs: waitMs * shareOfWait };
    const untilMs = this.#attempts.nowMs() + waitMs;
    return this.#attempts.call(options, rules, ({ locks }, attempt) => {
      const leftSeconds = Math.max(0, Math.ceil((untilMs - this.#attempts.nowMs()) / 1_000));
      return locks.awaitClaim({ ...claim, wait_seconds: Math.min(wait_seconds, leftSeconds) }, attempt);
    });
  }

  async release(key: unknown, options: CallOptions = {}): Promise<{ readonly released: boolean }> {
    const claim = checkClaim(key);
    return this.#attempts.call(options, release, ({ locks }, attempt) => locks.release(claim, attempt));
  }

  /** All attempts have one idempotency key, because a second revocation would hit the next holder. */
  async revoke(key: unknown, options: CallOptions = {}): Promise<LockRecord> {
    const lock = checkRevocation(key);
    const { idempotencyKey = newIdempotencyKey(this.#attempts.facilities) } = options;
    return this.#attempts.call(options, { isWrite: true, expectsNotFound: true }, ({ locks }, attempt) =>
      locks.revoke(lock, { ...attempt, idempotencyKey }),
    );
  }

  async list(query: LocksQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<LocksPage>> {
    const sent = checkLocksQuery(query);
    const { consistency } = options;
    return this.#attempts.call(options, read, ({ locks }, attempt) => locks.list(sent, { ...attempt, consistency }));
  }
}
