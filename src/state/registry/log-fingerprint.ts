import { mix } from '../../shared/replicated/collections/hashes.ts';
import type { Stamp } from '../../shared/replicated/machine.ts';

/**
 * Fingerprints are kept for this many recent entries. A follower that is further behind is compared after it catches
 * up.
 */
export const keptEntries = 4_096;

/**
 * A running hash over the time stamps of all applied log entries. Two leaders do not write the same stamps for long. So
 * if two members have different fingerprints at one index, they have applied different entries, even if the terms of
 * those entries are equal.
 *
 * A member whose fingerprint differs from the leader's stops, but does not mark its directory as out of date, because
 * that directory may hold the only copy of some acknowledged writes.
 */
export class LogFingerprint {
  readonly #recent = new Uint32Array(keptEntries);
  readonly #firstIndex: number;
  #lastIndex: number;

  constructor(index: number, value: number) {
    this.#firstIndex = index;
    this.#lastIndex = index;
    this.#recent[index % keptEntries] = value;
  }

  /** Call this for each entry, in log order. The stamp is `null` for an entry without a command. */
  add(index: number, stamp: Stamp | null): void {
    let value = this.#recent[this.#lastIndex % keptEntries] ?? 0;
    if (stamp) value = mix(mix(value, stamp.wallMs), stamp.leaseMs);
    this.#lastIndex = index;
    this.#recent[index % keptEntries] = value;
  }

  /** Returns the fingerprint at a log index, or `null` if this member did not apply that entry recently. */
  at(index: number): number | null {
    if (index < this.#firstIndex || index > this.#lastIndex || index <= this.#lastIndex - keptEntries) return null;
    return this.#recent[index % keptEntries] ?? null;
  }
}
