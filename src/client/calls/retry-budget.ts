/** A client can save up this many retries. */
const maxRetries = 10;

/** Each successful call earns this fraction of a retry. */
const retriesPerSuccess = 0.1;

/**
 * Limits how much load retries add to an overloaded registry or service: a tenth of the client's requests, and ten at once. gRPC's
 * clients do the same (proposal A6, "retry throttling").
 */
export class RetryBudget {
  #retries = maxRetries;

  succeeded(): void {
    this.#retries = Math.min(maxRetries, this.#retries + retriesPerSuccess);
  }

  get isEmpty(): boolean {
    return this.#retries < 1;
  }

  /** @returns whether the client may retry a request that an overloaded member refused */
  take(): boolean {
    if (this.isEmpty) return false;
    this.#retries--;
    return true;
  }
}
