import { z } from 'zod';
import { sleep } from '../../client/calls/facilities.ts';
import type { OriginContext } from '../origin.ts';
import type { ConsulReads } from './consul-reads.ts';

/** What may have changed in Consul. */
export interface Changes {
  everything: boolean;
  readonly services: Set<string>;
  /** The nodes whose own checks have changed. Such a check counts for all services of its node. */
  readonly nodes: Set<string>;
}

const checkList = z.array(
  z.object({
    Node: z.string(),
    CheckID: z.string(),
    ServiceName: z.string().default(''),
    Status: z.string(),
    ModifyIndex: z.number().default(0),
  }),
);

type Check = z.infer<typeof checkList>[number];

/** This pause between two blocking queries limits the load on a Consul that changes all the time. */
const pauseMs = 100;

/** The longest pause after a request to Consul has failed. */
export const maxPauseMs = 1_000;

const noChanges = (): Changes => ({ everything: false, services: new Set(), nodes: new Set() });

/**
 * Notices the changes of a Consul with three blocking queries: for its services, its nodes and its checks. One query for
 * each service would be more precise, but an agent accepts only 200 connections from one address by default.
 */
export class ConsulChanges {
  /** Resolves when each query has had its first response or failure. */
  readonly started: Promise<unknown>;
  /** Resolves when the signal is aborted. It rejects as `Reading.repeat` does. */
  readonly ended: Promise<unknown>;
  readonly #reads: ConsulReads;
  readonly #context: OriginContext;
  /** The error of each query that currently fails. */
  readonly #failures = new Map<string, unknown>();
  #changes = noChanges();
  #checks: ReadonlyMap<string, Check> = new Map();
  #wakeUp = new AbortController();

  constructor(reads: ConsulReads, context: OriginContext) {
    this.#reads = reads;
    this.#context = context;
    context.signal.addEventListener('abort', () => this.#wakeUp.abort());
    const noteEverything = () => {
      this.#changes.everything = true;
    };
    const queries = [
      this.#watch('/v1/catalog/services', z.object({}), noteEverything),
      this.#watch('/v1/catalog/nodes', z.array(z.unknown()), noteEverything),
      this.#watch('/v1/health/state/any', checkList, (checks) => this.#noteChecks(checks)),
    ];
    this.started = Promise.all(queries.map(({ started }) => started));
    this.ended = Promise.all(queries.map(({ ended }) => ended));
  }

  /** Returns the changes since the last call. @throws the error of a query that fails, because changes are missed then */
  take(): Changes {
    for (const error of this.#failures.values()) throw error;
    const changes = this.#changes;
    this.#changes = noChanges();
    this.#wakeUp = new AbortController();
    return changes;
  }

  /** Resolves when a query has reported something since the last call of `take`, or after `longestMs`. */
  async next(longestMs: number): Promise<void> {
    const { facilities, signal } = this.#context;
    if (!signal.aborted) await sleep(facilities, longestMs, this.#wakeUp.signal);
  }

  #watch<T>(path: string, schema: z.ZodType<T>, onChange: (value: T) => void) {
    const { facilities, readings, signal } = this.#context;
    const reading = readings.add();
    let index = 0;
    const { promise: started, resolve: onResponse } = Promise.withResolvers<void>();
    const query = async () => {
      try {
        const result = await this.#reads.changeAfter(index, path, schema);
        if (result.index !== index) onChange(result.value);
        // After a restore, the index goes back, and the indexes of the checks no longer show what has changed.
        if (index === 0 || result.index < index) this.#changes.everything = true;
        index = result.index;
        this.#failures.delete(path);
        reading.succeeded();
      } catch (error) {
        index = 0;
        this.#failures.set(path, error);
        throw error;
      } finally {
        onResponse();
        this.#wakeUp.abort();
      }
      await sleep(facilities, pauseMs, signal);
    };
    return { started, ended: reading.repeat(query, { signal, longestPauseMs: maxPauseMs }) };
  }

  #noteChecks(list: readonly Check[]): void {
    const before = this.#checks;
    const after = new Map(list.map((check) => [JSON.stringify([check.Node, check.CheckID]), check]));
    this.#checks = after;
    for (const [checks, others] of [
      [before, after],
      [after, before],
    ] as const) {
      for (const [key, { Node, ServiceName, Status, ModifyIndex }] of checks) {
        const other = others.get(key);
        if (other?.ModifyIndex === ModifyIndex && other.Status === Status) continue;
        if (ServiceName === '') this.#changes.nodes.add(Node);
        else this.#changes.services.add(ServiceName);
      }
    }
  }
}
