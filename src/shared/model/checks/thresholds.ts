import type { Check, CheckResult } from '../../replicated/checks/checks.ts';

/**
 * Counts the failures and successes of one check in a row, and applies the check's thresholds as Consul does. The counts are
 * only in the memory of the member that probes, so they begin again when another member takes the check over.
 */
export class Streak {
  #failures = 0;
  #successes = 0;

  /**
   * @param result the result of a probe. A `warning` counts as a success, because the target has responded.
   * @param stored the result that the registry has now
   * @returns the result that the check should have, or `null` if it keeps the stored result
   */
  add(check: Check, result: CheckResult, stored: CheckResult): CheckResult | null {
    const next = this.preview(check, result, stored);
    const hasFailed = result.status === 'critical';
    this.#failures = hasFailed ? this.#failures + 1 : 0;
    this.#successes = hasFailed ? 0 : this.#successes + 1;
    return next;
  }

  /** Returns what `add` would return, but does not count the result. */
  preview(check: Check, result: CheckResult, stored: CheckResult): CheckResult | null {
    const { failures_before_critical = 1, failures_before_warning, success_before_passing = 1 } = check;
    // Thresholds protect an earlier result. A check without an output has only the first status that its Consul client chose.
    if (stored.status === 'unknown' || stored.output === '') return result;
    if (result.status !== 'critical') return this.#successes + 1 >= success_before_passing ? result : null;
    const failures = this.#failures + 1;
    if (stored.status === 'critical' || failures >= failures_before_critical) return result;
    const isWarning = failures >= (failures_before_warning ?? failures_before_critical);
    return isWarning ? { status: 'warning', output: result.output } : null;
  }
}
