/** The width of a bucket in milliseconds on the lease clock. An expiry is detected at most this much too late. */
const bucketMs = 100;

/**
 * A timer wheel that finds the leases whose deadline may have passed, without visiting the other leases. A renewal does
 * not move a lease in the wheel. Instead, the caller checks each due lease against the state, and adds it again with
 * its new deadline. So a heartbeat costs nothing here, and a lease is checked about once per lease period.
 */
export class DeadlineWheel {
  readonly #buckets = new Map<number, number[]>();
  #nextBucket: number;
  #size = 0;

  constructor(nowMs: number) {
    this.#nextBucket = Math.floor(nowMs / bucketMs);
  }

  /** The number of leases in the wheel. */
  get size(): number {
    return this.#size;
  }

  /** Schedules a check of the lease at `atMs`, or at most one bucket later. */
  add(leaseId: number, atMs: number): void {
    // Rounding up ensures that a lease is not checked just before its deadline, which would require a second check.
    const bucket = Math.max(this.#nextBucket, Math.ceil(atMs / bucketMs));
    this.#size++;
    const leases = this.#buckets.get(bucket);
    if (leases) leases.push(leaseId);
    else this.#buckets.set(bucket, [leaseId]);
  }

  /** Removes and returns all leases that are scheduled at or before `nowMs`. */
  takeDue(nowMs: number): number[] {
    const due: number[] = [];
    for (; this.#nextBucket * bucketMs <= nowMs; this.#nextBucket++) {
      const leases = this.#buckets.get(this.#nextBucket);
      if (!leases) continue;
      this.#buckets.delete(this.#nextBucket);
      for (const leaseId of leases) due.push(leaseId);
    }
    this.#size -= due.length;
    return due;
  }
}
