import type { Clock, Random } from '../../shared/base/clock.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { KeysQuery } from '../../shared/replicated/keys/keys.ts';
import { overlap } from '../../state/registry/keys/deletions.ts';
import { cutOffError } from './watch-hub.ts';

/** A blocking read waits longer by up to this share, so that clients that began together do not return together. */
const jitterShare = 1 / 16;

/** What a blocking read waits for, and how long. */
interface Wait {
  readonly query: KeysQuery;
  readonly acceptsStale: boolean;
  readonly clock: Clock;
  /** The time on the monotonic clock at which the wait ends. */
  readonly untilMs: number;
  readonly signal: AbortSignal | undefined;
}

export function waitWithJitter(waitMs: number, random: Random): number {
  return waitMs + random.integer(Math.ceil(waitMs * jitterShare) + 1);
}

/** One blocking read of keys. It notes a change even while it is not waiting, so that it misses none. */
class KeyWaiter {
  readonly query: KeysQuery;
  readonly acceptsStale: boolean;
  #isWoken = false;
  #error: RegistryError | null = null;
  #resolve: (() => void) | null = null;

  constructor(query: KeysQuery, acceptsStale: boolean) {
    this.query = query;
    this.acceptsStale = acceptsStale;
  }

  readonly wake = (): void => {
    this.#isWoken = true;
    this.#resolve?.();
  };

  end(error: RegistryError): void {
    this.#error = error;
    this.wake();
  }

  /** Waits until the result may have changed, the time is over, or the signal aborts. @throws the error of `end` */
  async wait(clock: Clock, waitMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (!this.#isWoken && !signal?.aborted) {
      const cancel = clock.after(waitMs, this.wake);
      signal?.addEventListener('abort', this.wake);
      await new Promise<void>((resolve) => {
        this.#resolve = resolve;
      });
      cancel();
      signal?.removeEventListener('abort', this.wake);
    }
    this.#isWoken = false;
    if (this.#error) throw this.#error;
  }
}

/**
 * The blocking reads of keys at one member. A write of one key costs the readers of other keys nothing. The calls that
 * wait for claims or sessions use this class too, with keys of their own.
 */
export class KeyWaiters {
  /** The waiters by the length of their key or prefix, and then by its text. A write looks up each length once. */
  readonly #byLength = new Map<number, Map<string, Set<KeyWaiter>>>();
  readonly #all = new Set<KeyWaiter>();
  #closed: RegistryError | null = null;

  get size(): number {
    return this.#all.size;
  }

  /**
   * Waits until a condition holds, the time is over, or the signal aborts. The condition is checked at once, and again
   * after each change that concerns the query.
   * @throws RegistryError if the member is cut off, is stopping or has failed
   */
  async until(wait: Wait, holds: () => boolean | Promise<boolean>): Promise<void> {
    const { clock, untilMs, signal } = wait;
    const isOver = (): boolean => signal?.aborted === true || clock.monotonicMs() >= untilMs;
    const waiter = this.#add(wait.query, wait.acceptsStale);
    try {
      while (!(await holds()) && !isOver()) {
        await waiter.wait(clock, Math.max(0, untilMs - clock.monotonicMs()), signal);
        if (isOver()) return;
      }
    } finally {
      this.#remove(waiter);
    }
  }

  #add(query: KeysQuery, acceptsStale: boolean): KeyWaiter {
    if (this.#closed) throw this.#closed;
    const waiter = new KeyWaiter(query, acceptsStale);
    const byText = this.#byLength.get(query.key.length) ?? new Map<string, Set<KeyWaiter>>();
    byText.set(query.key, (byText.get(query.key) ?? new Set<KeyWaiter>()).add(waiter));
    this.#byLength.set(query.key.length, byText);
    this.#all.add(waiter);
    return waiter;
  }

  #remove(waiter: KeyWaiter): void {
    const { key } = waiter.query;
    const byText = this.#byLength.get(key.length);
    const waiters = byText?.get(key);
    this.#all.delete(waiter);
    waiters?.delete(waiter);
    if (waiters?.size === 0) byText?.delete(key);
    if (byText?.size === 0) this.#byLength.delete(key.length);
  }

  /** Wakes the readers whose result can include the changed key, or a key with the changed prefix. */
  changed(change: KeysQuery): void {
    for (const waiter of change.isPrefix ? this.#all : this.#along(change.key)) {
      if (overlap(change, waiter.query)) waiter.wake();
    }
  }

  *#along(key: string): Iterable<KeyWaiter> {
    for (const [length, byText] of this.#byLength) {
      if (length <= key.length) yield* byText.get(key.slice(0, length)) ?? [];
    }
  }

  /** Ends the reads as `WatchHub.cutOff` ends watches. */
  cutOff(includesStaleReaders = false): void {
    const error = cutOffError();
    for (const waiter of this.#all) if (includesStaleReaders || !waiter.acceptsStale) waiter.end(error);
  }

  /** Ends every read with `error`, and refuses new reads with it. */
  close(error: RegistryError): void {
    this.#closed = error;
    for (const waiter of this.#all) waiter.end(error);
  }
}
