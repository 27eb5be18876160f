/** A key that cannot be locked until a time on the lease clock, because the session that held it has ended. */
export interface LockDelay {
  readonly key: string;
  readonly untilMs: number;
  /** The delay stands for a session of a restored backup, whose client may still work. */
  readonly isRestored?: true;
}

/** The estimated memory of a delay without its key. */
const bytesPerDelay = 120;

/** One log entry forgets at most this many delays. A delay that is over has no effect, even if it is still stored. */
const forgottenPerEntry = 2_000;

/** The lock delays in the order of their beginning. They outlive their keys, so they are not stored in the entries. */
export class LockDelays {
  readonly #delays = new Map<string, LockDelay>();
  /** The oldest delay is not over before this time, so most log entries need not look at it. */
  #nextLookMs = 0;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  all(): LockDelay[] {
    return [...this.#delays.values()];
  }

  covers(key: string, leaseMs: number): boolean {
    return (this.#delays.get(key)?.untilMs ?? 0) > leaseMs;
  }

  add(delay: LockDelay): void {
    this.#delete(delay.key);
    this.#delays.set(delay.key, delay);
    this.#bytes += bytesPerDelay + 2 * delay.key.length;
    this.#nextLookMs = 0;
  }

  /** The deletion of a key breaks the lock of a living session, and so also ends the wait for a session of a backup. */
  endRestored(key: string): void {
    if (this.#delays.get(key)?.isRestored) this.#delete(key);
  }

  forget(leaseMs: number): void {
    if (this.#delays.size === 0 || leaseMs < this.#nextLookMs) return;
    let left = forgottenPerEntry;
    for (const { key, untilMs } of this.#delays.values()) {
      this.#nextLookMs = untilMs;
      if (untilMs > leaseMs || left-- === 0) return;
      this.#delete(key);
    }
  }

  #delete(key: string): void {
    if (this.#delays.delete(key)) this.#bytes -= bytesPerDelay + 2 * key.length;
  }
}
