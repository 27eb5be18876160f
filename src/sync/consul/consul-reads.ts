import { z } from 'zod';
import { type HealthEntry, healthEntries } from '../../shared/consul/imported.ts';
import { OriginError } from '../origin-error.ts';
import { type ConsulApi, type ConsulResponse, exampleConsulUrl, readBody } from './consul-api.ts';

export interface Visible<T> {
  readonly value: T;
  /** This field says whether Consul has omitted something that the token may not read. Consul reports that from 1.11 on. */
  readonly isFiltered: boolean;
}

export interface Indexed<T> extends Visible<T> {
  /** Consul's index of the last change. A blocking query with this index returns at the next change. */
  readonly index: number;
}

export const parallelReads = 8;

/** Many proxies end a request that is silent for 60 s, so the wait and Consul's addition must stay below that. */
const waitSeconds = 50;

/** Consul adds up to a sixteenth to the wait of a blocking query. */
const maxWaitMs = waitSeconds * 1_000 * (17 / 16);

const serviceTags = z.record(z.string(), z.array(z.string()).nullable());

const nodeWithServices = z.object({ Services: z.record(z.string(), z.unknown()).nullable() }).nullable();

export function isFiltered({ headers }: ConsulResponse): boolean {
  return headers?.get('x-consul-results-filtered-by-acls') === 'true';
}

/** The reads that a sync or an import sends to Consul. Each one throws an `OriginError` unless it has an up-to-date result. */
export class ConsulReads {
  readonly #api: ConsulApi;
  readonly #signal: AbortSignal | undefined;

  constructor(api: ConsulApi, signal?: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** Returns the name of the datacenter. It fails if Manifest responds in place of Consul. */
  async datacenter(): Promise<string> {
    // Consul can refuse this request, because it needs a right of its own. Manifest needs only the right to read.
    const self = await this.#api.send({ method: 'GET', path: '/v1/agent/self' }, { signal: this.#signal });
    if (self.status !== 403) this.#api.throwIfUnusable(self);
    if (readBody(self, z.object({ Manifest: z.object({}) }))) {
      const message = `${this.#api.url} is a member of Manifest, so the sync would copy its own copies`;
      throw new OriginError(message, 'misconfigured', 'give the address of Consul, and name the registry with --url');
    }
    // Consul sorts the datacenters by distance, so its own is the first.
    return (await this.#read('/v1/catalog/datacenters', {}, z.tuple([z.string()], z.string()))).value[0];
  }

  /** `consistent` makes the leader confirm that it still leads, so this read fails while Consul has no quorum. */
  async serviceNames(): Promise<Visible<readonly string[]>> {
    const read = await this.#read('/v1/catalog/services', { consistent: '' }, serviceTags);
    return { ...read, value: Object.keys(read.value) };
  }

  async instancesOf(name: string): Promise<Visible<readonly HealthEntry[]>> {
    // A host agent with `hide_failed` would omit the failed instances without `passing`.
    const read = await this.#read(
      `/v1/health/service/${encodeURIComponent(name)}`,
      { leader: '', passing: 'false' },
      healthEntries,
    );
    // Consul matches service names without regard to case.
    return { ...read, value: read.value.filter(({ Service }) => Service.Service === name) };
  }

  /** Returns the ids of a node's services, or `null` as the value if Consul shows no such node. */
  async serviceIdsOn(node: string): Promise<Visible<readonly string[] | null>> {
    const request = { method: 'GET', path: `/v1/catalog/node/${encodeURIComponent(node)}?leader` } as const;
    const response = await this.#api.send(request, { signal: this.#signal });
    if (response.status !== 403) this.#api.throwIfUnusable(response);
    const value = readBody(response, nodeWithServices);
    const isUsable = value !== null || (response.status === 200 && response.text.trim() === 'null');
    return { value: value && Object.keys(value.Services ?? {}), isFiltered: !isUsable || isFiltered(response) };
  }

  /** Sends a blocking query. With the index 0, it returns at once. */
  changeAfter<T>(index: number, path: string, schema: z.ZodType<T>): Promise<Indexed<T>> {
    if (index === 0) return this.#read(path, { leader: '' }, schema);
    return this.#read(path, { leader: '', index: String(index), wait: `${waitSeconds}s` }, schema, maxWaitMs);
  }

  /** The parameter `leader` overrides an agent's `discovery_max_stale`, which would allow old results. */
  async #read<T>(path: string, query: Record<string, string>, schema: z.ZodType<T>, waitMs = 0): Promise<Indexed<T>> {
    const request = { method: 'GET', path, query: new URLSearchParams(query) } as const;
    const response = await this.#api.send(request, { signal: this.#signal, waitMs });
    this.#api.throwIfUnusable(response);
    if (response.headers?.get('x-consul-knownleader') === 'false') {
      throw new OriginError(`${this.#api.url} has no leader`, 'unavailable');
    }
    const value = readBody(response, schema);
    const index = Math.max(1, Number(response.headers?.get('x-consul-index')) || 1);
    if (value !== null) return { value, index, isFiltered: isFiltered(response) };
    const message = `${this.#api.url} responded to ${path}, but not as Consul does`;
    throw new OriginError(message, 'unexpected', `give the address of its HTTP API, such as ${exampleConsulUrl}`);
  }
}
