import { maxTimerMs } from '../../shared/base/clock.ts';
import { invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { ClaimRecord, LockKey } from '../../shared/replicated/locks/locks.ts';
import { atLeast } from '../calls/arguments.ts';
import { closedError } from '../calls/call-errors.ts';
import { Ending, onAbort } from '../calls/ending.ts';
import { sleep } from '../calls/facilities.ts';
import { askedMs } from '../calls/members.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { HeldLock } from './held-lock.ts';
import { KeptClaim, type WantedLock } from './kept-claim.ts';
import { LockLostError, LockNotAcquiredError } from './lock-errors.ts';

export interface LockOptions {
  /** The seconds for which the lock outlasts a holder that has crashed, from 2 to 3600. The default is 15. */
  readonly ttl?: number | undefined;
  /** How many milliseconds to wait in the queue. With 0, only a free lock is acquired. By default there is no limit. */
  readonly waitMs?: number | undefined;
  /** Aborting this signal ends the wait. It has no effect once the lock is acquired. */
  readonly signal?: AbortSignal | undefined;
  /** Tells people who holds the lock. The default is the name of the token and the client's address. */
  readonly owner?: string | undefined;
  /**
   * Locks with the same name in different environments are different locks. The client's environment is no default
   * here. Otherwise a rolling update that gives clients an environment would let an old and a new client hold
   * different locks, and do the protected work at the same time.
   */
  readonly environment?: LockKey['environment'];
  /** This function is called once if the lock is taken and the client begins to wait. @internal */
  readonly onWaiting?: ((claim: ClaimRecord) => void) | undefined;
}

const optionNames: readonly string[] = ['ttl', 'waitMs', 'signal', 'owner', 'environment'];

/**
 * A grant is handed to the program only if the claim was renewed within this share of its ttl. Otherwise the client first
 * waits for a renewal, because the work would be stopped soon after it has begun.
 */
const freshShare = 0.5;

/** The pause before a claim is sent again after a failure. */
const claimAgainMs = 500;

/** Acquires locks for one client, and gives them back when the client is closed. */
export class ClientLocks {
  readonly #calls: RegistryCalls;
  /** Maps each lock that is not released yet to the function that ends it when the client is closed. */
  readonly #held = new Map<HeldLock, () => void>();
  /** Each promise resolves when a wait is over and its claim, or the lock that it led to, is released. */
  readonly #open = new Set<Promise<void>>();

  constructor(calls: RegistryCalls) {
    this.#calls = calls;
  }

  /** Releases all locks, but those of `run` only after their work. @returns `null` if there is nothing to wait for */
  close(): Promise<unknown> | null {
    for (const close of this.#held.values()) close();
    return this.#open.size > 0 ? Promise.all(this.#open) : null;
  }

  async run<Result>(name: string, options: LockOptions, work: (lock: HeldLock) => Result): Promise<Awaited<Result>> {
    if (typeof work !== 'function') {
      const message = 'The last argument of withLock must be the function to run, such as async (lock) => { … }.';
      throw new RegistryError('invalid_parameter', message);
    }
    const lock = await this.acquire(name, options, false);
    try {
      throwIfLost(lock);
      const result = await work(lock);
      throwIfLost(lock);
      return result;
    } catch (error) {
      // Functions of Node.js wrap the reason of a signal in an error of their own.
      throw lock.signal.aborted && Object(error).cause === lock.signal.reason ? lock.signal.reason : error;
    } finally {
      await lock.release();
    }
  }

  /** @param releasesAtClose false if the caller releases the lock itself when its work has stopped */
  async acquire(name: string, options: LockOptions, releasesAtClose = true): Promise<HeldLock> {
    checkOptions(options);
    const { ttl, owner, environment, waitMs, signal } = options;
    const wanted = { name, ttl, owner, environment, ...(waitMs === 0 && { queue: false }) };
    const done = this.#begin();
    const calls = this.#calls;
    const cancelled = new Ending([signal, calls.closing]);
    const limitMs = waitMs && waitMs <= maxTimerMs ? waitMs : undefined;
    const waiting = new Ending([cancelled.signal], limitMs, calls.facilities);
    const wait = new LockWait(calls, wanted, options.onWaiting);
    try {
      const record = await wait.untilGranted(cancelled.signal, waiting.signal);
      cancelled.signal.throwIfAborted();
      const lock = new HeldLock(wait.claim, record, calls.facilities, () => {
        this.#held.delete(lock);
        done();
      });
      this.#held.set(lock, () => {
        lock.lose('the client was closed');
        if (releasesAtClose) void lock.release();
      });
      return lock;
    } catch (error) {
      await wait.claim.release();
      done();
      signal?.throwIfAborted();
      throw calls.closing.aborted ? closedError() : error;
    } finally {
      waiting.release();
      cancelled.release();
    }
  }

  #begin(): () => void {
    const { promise: open, resolve } = Promise.withResolvers<void>();
    this.#open.add(open);
    return () => {
      this.#open.delete(open);
      resolve();
    };
  }
}

/** One wait for a lock. If its claim ends in the queue, for example during a pause of the process, it claims again. */
class LockWait {
  claim: KeptClaim;
  readonly #calls: RegistryCalls;
  readonly #wanted: WantedLock;
  readonly #onWaiting: LockOptions['onWaiting'];

  constructor(calls: RegistryCalls, wanted: WantedLock, onWaiting: LockOptions['onWaiting']) {
    this.#calls = calls;
    this.#wanted = wanted;
    this.#onWaiting = onWaiting;
    this.claim = new KeptClaim(calls, wanted);
  }

  /**
   * The first request fails like any other call. Afterwards the wait outlasts every outage of the registry.
   * @param waiting is also aborted when `waitMs` is over, which does not cut the first request short
   */
  async untilGranted(cancelled: AbortSignal, waiting: AbortSignal): Promise<ClaimRecord> {
    await this.claim.send(cancelled);
    if (this.claim.record?.state === 'waiting') this.#onWaiting?.(this.claim.record);
    for (;;) {
      const { record, hasEnded, failure, renewedAtMs } = this.claim;
      const ageMs = this.#calls.facilities.monotonicMs() - renewedAtMs;
      if (record?.state === 'held' && !hasEnded && ageMs < record.ttl * 1_000 * freshShare) return record;
      if (failure && (this.#wanted.queue === false || !mayPass(failure))) throw failure;
      if (record?.state === 'refused' || waiting.aborted) {
        throw failure ?? new LockNotAcquiredError(this.#wanted.name, record?.holder);
      }
      await (hasEnded ? this.#claimAgain(waiting) : this.#news(waiting));
    }
  }

  #news(waiting: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const removeListener = onAbort(waiting, () => resolve());
      this.claim.onNews = () => {
        removeListener();
        resolve();
      };
    });
  }

  async #claimAgain(waiting: AbortSignal): Promise<void> {
    // A claim that was revoked before this client saw its grant would block the lock until it expires.
    await this.claim.release();
    this.claim = new KeptClaim(this.#calls, this.#wanted);
    while (!waiting.aborted) {
      try {
        return await this.claim.send(waiting);
      } catch (error) {
        if (waiting.aborted) return;
        if (this.#wanted.queue === false || !mayPass(error)) throw error;
        await sleep(this.#calls.facilities, claimAgainMs + askedMs(error as RegistryError), waiting);
      }
    }
  }
}

function mayPass(error: unknown): boolean {
  return error instanceof RegistryError && error.retryable;
}

/** A lock that the program has released itself is not lost. */
function throwIfLost(lock: HeldLock): void {
  if (!lock.isHeld && lock.signal.reason instanceof LockLostError) throw lock.signal.reason;
}

/** An option that JavaScript ignores, such as `wait`, would make the program wait for ever. @throws RegistryError */
function checkOptions(options: LockOptions): void {
  if (typeof options !== 'object' || options === null) {
    throw new RegistryError('invalid_parameter', 'The options of a lock must be an object such as { ttl: 15 }.');
  }
  const field = Object.keys(options).find((name) => name !== 'onWaiting' && !optionNames.includes(name));
  if (field !== undefined) {
    const message = `"${field}" is not an option of a lock. Use ${optionNames.join(', ')}.`;
    throw invalidParameter(field, message);
  }
  if (options.waitMs !== undefined) atLeast(0, 'waitMs', options.waitMs);
}
