import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import { type KeepOptions, reportFailure, reportRecovery } from './keep-options.ts';

/** Counts the results of one instance's heartbeats, and reports failures and recoveries to the program's hooks. */
export class HeartbeatTally {
  heartbeats = 0;
  failures = 0;
  failuresInARow = 0;
  lastError: unknown = null;
  readonly #instance: InstanceKey;
  readonly #options: KeepOptions;

  constructor(instance: InstanceKey, options: KeepOptions) {
    this.#instance = instance;
    this.#options = options;
  }

  noteSuccess(): void {
    this.heartbeats++;
    const failuresBefore = this.failuresInARow;
    this.failuresInARow = 0;
    if (failuresBefore > 0) reportRecovery(this.#instance, this.#options, failuresBefore);
  }

  noteFailure(error: unknown): void {
    this.failures++;
    this.failuresInARow++;
    const errorBefore = this.lastError;
    this.lastError = error;
    reportFailure(this.#instance, this.#options, error, this.failuresInARow, errorBefore);
  }
}
