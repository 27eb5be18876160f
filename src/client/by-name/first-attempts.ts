import type { InstanceCalls } from '../../shared/model/causes/call-reports.ts';

type Counts = Pick<InstanceCalls, 'first_attempts' | 'first_failures' | 'mixed_failures'>;

/**
 * Counts the calls whose first attempt went to one instance. These are the numbers that people read, and no alarm depends
 * on them. Failures in a row carry over as those of all attempts do, but only while they are of one kind.
 */
export class FirstAttempts {
  #attempts = 0;
  #failures = 0;
  #failuresInARow = 0;
  #carried = 0;
  #isMixed = false;

  count(hasFailed: boolean): void {
    this.#attempts++;
    if (!hasFailed) return;
    this.#failures++;
    this.#failuresInARow++;
  }

  endRow(): void {
    this.#failuresInARow = this.#carried = 0;
  }

  /** Notes that the instance now fails in another way than before. */
  changeKind(): void {
    this.#isMixed = this.#failures > 0;
    this.endRow();
  }

  /** Returns the counts for a report, and begins those of the next report. */
  take(includesCarried: boolean): Counts {
    const carried = includesCarried ? this.#carried : 0;
    const counts = {
      first_attempts: this.#attempts + carried,
      first_failures: this.#failures + carried,
      ...(this.#isMixed && { mixed_failures: true }),
    };
    this.#carried = this.#failuresInARow;
    this.#attempts = this.#failures = 0;
    this.#isMixed = false;
    return counts;
  }
}

/** Adds up what two balancers have counted at one instance. */
export function addFirstAttempts(one: InstanceCalls, other: InstanceCalls): Counts {
  const differInKind = one.failures > 0 && other.failures > 0 && one.failure !== other.failure;
  return {
    first_attempts: (one.first_attempts ?? 0) + (other.first_attempts ?? 0),
    first_failures: (one.first_failures ?? 0) + (other.first_failures ?? 0),
    ...((differInKind || one.mixed_failures || other.mixed_failures) && { mixed_failures: true }),
  };
}
