import type { Stamp } from '../model/machine.ts';

/** Entries for which the fingerprint is kept. A follower that is further behind is compared when it has caught up. */
const keptEntries = 4_096;

/**
 * A number that stands for all log entries applied so far. It mixes the times that leaders stamped them with, and no two
 * leaders write at the same times for long. So members with different fingerprints at one index applied different
 * entries, even if the terms of these entries are the same.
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

  /** To be called for each entry, in order; `null` for an entry without a command. */
  add(index: number, stamp: Stamp | null): void {
    let value = this.#recent[this.#lastIndex % keptEntries] ?? 0;
    if (stamp) value = mix(mix(value, stamp.wallMs), stamp.leaseMs);
    this.#lastIndex = index;
    this.#recent[index % keptEntries] = value;
  }

  /** `null` for an entry that was not applied here, or too long ago. */
  at(index: number): number | null {
    if (index < this.#firstIndex || index > this.#lastIndex || index <= this.#lastIndex - keptEntries) return null;
    return this.#recent[index % keptEntries] ?? null;
  }
}

/** Both steps can be undone, so values that differ once stay different when equal entries follow. */
function mix(value: number, part: number): number {
  const product = Math.imul(value ^ part, 0x9e3779b1);
  return product ^ (product >>> 15);
}
