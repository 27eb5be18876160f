import { Ending } from '../../client/calls/ending.ts';
import { failureOf, type RequestOptions, type RestRequest, send, textOf } from '../../client/rest/requests.ts';
import type { RegistryError } from '../../model/errors.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

export interface ConsulResponse {
  readonly status: number;
  readonly text: string;
}

/** Calls Consul's API, of Consul itself or of a member. Its errors are plain text, which the clients of Manifest do not read. */
export class ConsulApi {
  #urls: readonly string[];
  readonly #options: RequestOptions;
  readonly #tokenHint: string;

  /** @param urls the first one that can be reached gets all requests */
  constructor(urls: readonly string[], options: RequestOptions, tokenHint: string) {
    this.#urls = urls.map((url) => url.replace(/\/+$/, '').replace(/\/v1$/, ''));
    this.#options = options;
    this.#tokenHint = tokenHint;
  }

  /** @throws CommandError if further requests would fail in the same way */
  async call(request: RestRequest): Promise<ConsulResponse> {
    const [url = '', ...others] = this.#urls;
    const ending = new Ending([], this.#options.timeoutMs);
    const exchange = async () => {
      const response = await send(url, request, this.#options, ending.signal);
      return { status: response.status, text: await textOf(response, ending.signal) };
    };
    const outcome: ConsulResponse | RegistryError = await exchange()
      .catch((error: unknown) => failureOf(url, error, this.#options.timeoutMs))
      .finally(() => ending.release());
    if (outcome instanceof Error) {
      if (others.length === 0) throw new CommandError(outcome.message, exitCodes.unavailable);
      this.#urls = others;
      return this.call(request);
    }
    const { status, text } = outcome;
    const message = `${url} responded with status ${status}: ${text.trim().slice(0, 300)}`;
    if (status === 401 || status === 403) throw new CommandError(message, exitCodes.unauthorized, this.#tokenHint);
    if (status === 429 || status >= 500) throw new CommandError(message, exitCodes.unavailable);
    return outcome;
  }
}
