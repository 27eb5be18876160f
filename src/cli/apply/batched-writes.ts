import { z } from 'zod';
import { batchesOf } from '../../shared/base/batches.ts';
import { batchLimits, batchPaths } from '../../shared/consul/apply-batches.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { type ConsulApi, readBody } from '../../sync/consul/consul-api.ts';
import { parallelRequests } from '../terminal/bulk-work.ts';

interface Waiting {
  readonly body: unknown;
  readonly resolve: (result: unknown) => void;
}

/** This many steps keep several batches on their way. */
export const parallelSteps = 4 * batchLimits.maxItems;

/** A few writes gain nothing from a batch. */
const minBatch = 8;

/** Sends the registrations that begin together in batches, which cost a fraction of single requests. */
export class BatchedWrites {
  readonly #api: ConsulApi;
  readonly #path: string;
  #waiting: Waiting[] = [];
  #hasBatches = true;
  /** After this error, the waiting requests fail at once, instead of each waiting for its timeout. */
  #outage: unknown;
  /** Each single request waits for the earlier one in its lane, which bounds their concurrency. */
  readonly #lanes: Promise<unknown>[] = Array(parallelRequests).fill(Promise.resolve());

  constructor(api: ConsulApi, kind: keyof typeof batchPaths) {
    this.#api = api;
    this.#path = `/v1${batchPaths[kind]}`;
  }

  /**
   * @param alone sends the body in a request of its own. It is used if the body has failed in its batch, and at a gateway
   *   or a host agent, which have no batches
   */
  async send<Result>(body: unknown, alone: () => Promise<Result>): Promise<Result> {
    const result = this.#hasBatches ? await this.#inBatch(body) : null;
    return result === null ? this.alone(alone) : (result as Result);
  }

  /** Sends a request that cannot be part of a batch, when few others are on their way. */
  alone<Result>(request: () => Promise<Result>): Promise<Result> {
    const sent = Promise.resolve(this.#lanes.shift()).then(() =>
      this.#outage ? Promise.reject(this.#outage) : request(),
    );
    const noteOutage = (error: unknown) => {
      if (!(error instanceof RegistryError) || error.retryable) this.#outage ??= error;
    };
    this.#lanes.push(sent.catch(noteOutage));
    return sent;
  }

  #inBatch(body: unknown): Promise<unknown> {
    if (this.#waiting.length === 0) setImmediate(() => this.#flush());
    return new Promise((resolve) => this.#waiting.push({ body, resolve }));
  }

  #flush(): void {
    const sizeOf = ({ body }: Waiting) => batchLimits.sizeOf(body);
    for (const batch of batchesOf(this.#waiting.splice(0), { ...batchLimits, sizeOf })) {
      void this.#resultsOf(batch).then((results) => {
        for (const [at, { resolve }] of batch.entries()) resolve(results[at] ?? null);
      });
    }
  }

  async #resultsOf(batch: readonly Waiting[]): Promise<readonly unknown[]> {
    if (batch.length < minBatch) return [];
    const request = { method: 'PUT', path: this.#path, body: batch.map(({ body }) => body) } as const;
    const results = await this.#api.send(request).then(
      (response) => readBody(response, z.array(z.unknown()).length(batch.length)),
      () => null,
    );
    this.#hasBatches &&= results !== null;
    return results ?? [];
  }
}
