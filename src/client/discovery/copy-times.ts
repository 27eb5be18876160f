import type { CopyAge } from '../../shared/model/results.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

/** Remembers when the copy of each peer region was last known to equal that region, on the client's clock. */
export class CopyTimes {
  readonly #syncedAtMs = new Map<string, number>();

  /** Takes the ages that a member has just reported. A region that the member omits keeps its time. */
  note(ages: readonly CopyAge[], nowMs: number): void {
    for (const { datacenter, age } of ages) this.#syncedAtMs.set(datacenter, nowMs - age * 1_000);
  }

  /**
   * Returns the age of the oldest copy among the records: 0 if there is no copy, and `null` if an age is unknown.
   * @param asked the filter `datacenter`. A region that it names counts even without a record.
   */
  ageMs(records: readonly InstanceRecord[], asked: string | undefined, nowMs: number): number | null {
    let oldestMs = this.#syncedAtMs.get(asked ?? '') ?? nowMs;
    for (const { datacenter } of records) {
      const syncedAtMs = datacenter === undefined ? nowMs : this.#syncedAtMs.get(datacenter);
      if (syncedAtMs === undefined) return null;
      oldestMs = Math.min(oldestMs, syncedAtMs);
    }
    return nowMs - oldestMs;
  }
}
