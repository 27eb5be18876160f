import type { RegistryError } from '../../model/errors.ts';
import type { ApiOptions } from '../api-options.ts';

/** A wrong token in a large fleet is rejected thousands of times a second. */
const linesPerPeriod = 10;
const periodMs = 60_000;

/** Counts all requests that lack a right, and logs some of them. */
export class Rejections {
  readonly #options: Pick<ApiOptions, 'logger' | 'metrics'>;
  #periodEndsMs = 0;
  #lines = 0;
  #omitted = 0;

  constructor(options: Pick<ApiOptions, 'logger' | 'metrics'>) {
    this.#options = options;
  }

  /** @param identity the name of the caller's token, if the token was recognized */
  add(
    { code, message, value }: RegistryError,
    facts: { readonly client: string; readonly requestId: string },
    identity?: string,
  ): void {
    if (code !== 'unauthorized' && code !== 'forbidden') return;
    this.#options.metrics?.rejected(code);
    if (performance.now() >= this.#periodEndsMs) {
      this.#periodEndsMs = performance.now() + periodMs;
      this.#lines = 0;
    }
    if (this.#lines++ >= linesPerPeriod) {
      this.#omitted++;
      return;
    }
    const { client, requestId } = facts;
    const line = {
      client,
      identity,
      requestId,
      error: code,
      reason: message,
      value,
      omitted: this.#omitted || undefined,
    };
    this.#options.logger.warn(line, 'rejected a request');
    this.#omitted = 0;
  }
}
