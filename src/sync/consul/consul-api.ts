import type { z } from 'zod';
import { Ending } from '../../client/calls/ending.ts';
import { type FetchOptions, failureOf, type OutgoingRequest, readText, send } from '../../client/rest/requests.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import { OriginError } from '../origin-error.ts';

export interface ConsulResponse {
  readonly status: number;
  readonly text: string;
  readonly headers?: Pick<Headers, 'get'>;
}

export interface SendOptions {
  readonly signal?: AbortSignal | undefined;
  /** How long the server may delay the response to a blocking query, in addition to the time limit. */
  readonly waitMs?: number;
}

export const exampleConsulUrl = 'http://consul.internal:8500';

/** Calls Consul's API, at Consul itself or at a member. Manifest's own client cannot, because these errors are plain text. */
export class ConsulApi {
  #urls: readonly string[];
  readonly #options: FetchOptions;
  readonly #tokenHint: string;

  /** @param urls the first address that can be reached gets all requests */
  constructor(urls: readonly string[], options: FetchOptions, tokenHint: string) {
    this.#urls = urls.map((url) => url.replace(/\/+$/, '').replace(/\/v1$/, ''));
    this.#options = options;
    this.#tokenHint = tokenHint;
  }

  /** The address that gets the next request. */
  get url(): string {
    return this.#urls[0] ?? '';
  }

  /** @returns the response, whatever its status is. @throws OriginError if no address can be reached */
  async send(request: OutgoingRequest, { signal, waitMs = 0 }: SendOptions = {}): Promise<ConsulResponse> {
    const [url = '', ...others] = this.#urls;
    const timeoutMs = this.#options.timeoutMs && this.#options.timeoutMs + waitMs;
    const ending = new Ending([signal], timeoutMs);
    const exchange = async () => {
      const response = await send(url, request, this.#options, ending.signal);
      return { status: response.status, text: await readText(response, ending.signal), headers: response.headers };
    };
    const outcome: ConsulResponse | RegistryError = await exchange()
      .catch((error: unknown) => failureOf(url, error, timeoutMs))
      .finally(() => ending.release());
    if (!(outcome instanceof Error)) return outcome;
    if (others.length === 0) throw new OriginError(outcome.message, 'unavailable');
    this.#urls = others;
    return this.send(request, { signal, waitMs });
  }

  /** Like `send`, but a request without a response gets the status 0. A list of millions of names can be too slow. */
  attempt(request: OutgoingRequest): Promise<ConsulResponse> {
    return this.send(request).catch((error: unknown) => {
      if (error instanceof OriginError) return { status: 0, text: error.message };
      throw error;
    });
  }

  /** @throws OriginError if the status means that further requests would fail in the same way */
  throwIfUnusable({ status, text }: ConsulResponse): void {
    const message = `${this.url} responded with status ${status}: ${text.trim().slice(0, 300)}`;
    if (status === 401 || status === 403) throw new OriginError(message, 'unauthorized', this.#tokenHint);
    if (status === 429 || status >= 500) throw new OriginError(message, 'unavailable');
  }

  /** @throws OriginError if further requests would fail in the same way */
  async call(request: OutgoingRequest): Promise<ConsulResponse> {
    const response = await this.send(request);
    this.throwIfUnusable(response);
    return response;
  }

  /** @returns `null` if the response does not fit the schema. @throws OriginError as `call` does */
  async read<T>(path: string, schema: z.ZodType<T>): Promise<T | null> {
    return readBody(await this.call({ method: 'GET', path }), schema);
  }
}

/** @returns `null` unless the response is a success with JSON that fits the schema */
export function readBody<T>({ status, text }: ConsulResponse, schema: z.ZodType<T>): T | null {
  try {
    return status === 200 ? schema.parse(JSON.parse(text)) : null;
  } catch {
    return null;
  }
}
