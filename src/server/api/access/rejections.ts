import { LogLimit } from '../../../shared/base/runtime/log-limit.ts';
import type { RegistryError } from '../../../shared/replicated/errors.ts';
import type { ApiOptions } from '../api-options.ts';

/** Counts all requests that lack a right, and logs some of them. */
export class Rejections {
  readonly #options: Pick<ApiOptions, 'logger' | 'metrics'>;
  /** A wrong token in a large fleet is rejected thousands of times a second. */
  readonly #limit = new LogLimit();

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
    const allowed = this.#limit.take();
    if (!allowed) return;
    const { client, requestId } = facts;
    const line = {
      client,
      identity,
      requestId,
      error: code,
      reason: message,
      value,
      omitted: allowed.omitted,
    };
    this.#options.logger.warn(line, 'rejected a request');
  }
}
