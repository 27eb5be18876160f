import { isLoopback } from '../../base/loopback.ts';
import type { DependencyGraph } from '../../model/dependencies.ts';
import { RegistryError } from '../../model/errors.ts';
import type { FigureHistory } from '../../model/figures.ts';
import type { HistoryPage, HistoryQuery } from '../../model/history.ts';
import type { Overview, SearchHit, SearchQuery, WatcherRecord } from '../../model/overview.ts';
import { parametersOf } from '../../model/queries/query-parameters.ts';
import type {
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  HeartbeatTarget,
  InstanceRecord,
  InstanceUpdate,
  MaintenanceResult,
  MaintenanceUpdate,
  RegistrationResult,
  WatchEvent,
} from '../../model/records.ts';
import type {
  CallOptions,
  CatalogPage,
  CatalogQuery,
  ClusterStatus,
  HealthReport,
  InstanceFilter,
  InstancePage,
  ListQuery,
  MemberStatus,
  ReadOptions,
  ReadResponse,
  ServiceSummary,
  StatusOptions,
  WatchOptions,
  WatchQuery,
} from '../../model/service.ts';
import type { Member, Transport } from '../calls/member.ts';
import { eventsIn } from './events.ts';
import { MemberUrl } from './member-url.ts';
import { failureOf, type RestRequest, type RestResponse, read, request, send, textOf } from './requests.ts';

const represented = { prefer: 'return=representation' } as const;

/** One member over REST, with `fetch`: works in Node.js, browsers and other runtimes. */
class RestMember implements Member {
  readonly #url: MemberUrl;

  constructor(url: string) {
    this.#url = new MemberUrl(url);
  }

  async #request(rest: RestRequest, options: CallOptions): Promise<RestResponse> {
    const url = this.#url.current;
    try {
      return await request(url, rest, options);
    } catch (error) {
      // Errors that a member sent have no URL.
      const { code, details } = error as RegistryError;
      if (details?.url === url && !options.signal?.aborted) this.#url.failed(url, code === 'outcome_unknown');
      throw error;
    }
  }

  async register(registration: unknown, options: CallOptions = {}): Promise<RegistrationResult> {
    const { status, body } = await this.#request(
      {
        method: 'POST',
        path: '/v1/services',
        body: registration,
        returns: ['name', 'id', 'lease_id', 'heartbeat_interval'],
      },
      options,
    );
    return { ...(body as RegistrationResult), created: status === 201 };
  }

  async heartbeat(target: unknown, options: CallOptions = {}): Promise<HeartbeatResult> {
    const rest = { method: 'PUT', path: '/v1/heartbeat', body: target, headers: represented } as const;
    return (await this.#request({ ...rest, returns: ['lease_renewed'] }, options)).body as HeartbeatResult;
  }

  async heartbeats(instances: readonly unknown[], options: CallOptions = {}): Promise<HeartbeatsResult> {
    const rest = { method: 'POST', path: '/v1/heartbeats', body: { instances }, returns: ['failed'] } as const;
    return (await this.#request(rest, options)).body as HeartbeatsResult;
  }

  async deregister(target: unknown, options: CallOptions = {}): Promise<DeregistrationResult> {
    const { name, id, lease_id } = target as HeartbeatTarget;
    const query = new URLSearchParams(lease_id === undefined ? {} : { lease_id: String(lease_id) });
    const rest = { method: 'DELETE', path: pathOf(name, id), query, headers: represented } as const;
    return (await this.#request({ ...rest, returns: ['deregistered_at'] }, options)).body as DeregistrationResult;
  }

  async update(update: unknown, options: CallOptions = {}): Promise<InstanceRecord> {
    const { name, id, ...body } = update as InstanceUpdate;
    const rest = { method: 'PATCH', path: pathOf(name, id), body, returns: ['name', 'id', 'interfaces'] } as const;
    return (await this.#request(rest, options)).body as InstanceRecord;
  }

  async setMaintenance(update: unknown, options: CallOptions = {}): Promise<MaintenanceResult> {
    const { name, id, ...body } = update as MaintenanceUpdate;
    const path = `${pathOf(name, id)}/maintenance`;
    const rest = { method: 'PATCH', path, body, returns: ['draining', 'weight'] } as const;
    return (await this.#request(rest, options)).body as MaintenanceResult;
  }

  async getInstances(
    name: string,
    filter: InstanceFilter = {},
    options: ReadOptions = {},
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    const query = withReadOptions(queryOf(filter), options);
    const response = await this.#request({ method: 'GET', path: `${pathOf(name)}/instances`, query }, options);
    return readResponseOf(response, response.body as readonly InstanceRecord[]);
  }

  async list(query: ListQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<InstancePage>> {
    const parameters = withReadOptions(queryOf(query), options);
    const response = await this.#request({ method: 'GET', path: '/v1/services', query: parameters }, options);
    return readResponseOf(response, {
      instances: response.body as readonly InstanceRecord[],
      total: Number(response.headers.get('x-total-count') ?? 0),
      next: response.headers.get('x-manifest-cursor'),
    });
  }

  async catalog(query: CatalogQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<CatalogPage>> {
    const parameters = withReadOptions(queryOf(query), options);
    const response = await this.#request({ method: 'GET', path: '/v1/catalog', query: parameters }, options);
    return readResponseOf(response, {
      services: response.body as readonly ServiceSummary[],
      total: Number(response.headers.get('x-total-count') ?? 0),
      next: response.headers.get('x-manifest-cursor'),
    });
  }

  async history(query: HistoryQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<HistoryPage>> {
    const parameters = withReadOptions(queryOf(query), options);
    const response = await this.#request({ method: 'GET', path: '/v1/history', query: parameters }, options);
    return readResponseOf(response, response.body as HistoryPage);
  }

  async search({ text, limit }: SearchQuery, options: ReadOptions = {}): Promise<ReadResponse<readonly SearchHit[]>> {
    const query = withReadOptions(new URLSearchParams({ q: text }), options);
    if (limit !== undefined) query.set('limit', String(limit));
    const response = await this.#request({ method: 'GET', path: '/v1/search', query }, options);
    return readResponseOf(response, response.body as readonly SearchHit[]);
  }

  async dependencies(options: ReadOptions = {}): Promise<ReadResponse<DependencyGraph>> {
    const query = withReadOptions(new URLSearchParams(), options);
    const response = await this.#request({ method: 'GET', path: '/v1/dependencies', query }, options);
    return readResponseOf(response, response.body as DependencyGraph);
  }

  async overview(options: ReadOptions = {}): Promise<ReadResponse<Overview>> {
    const query = withReadOptions(new URLSearchParams(), options);
    const response = await this.#request(
      { method: 'GET', path: '/v1/overview', query, returns: ['problems'] },
      options,
    );
    return readResponseOf(response, response.body as Overview);
  }

  async *watch(query: WatchQuery, options: WatchOptions = {}): AsyncGenerator<WatchEvent, void> {
    const { signal = new AbortController().signal } = options;
    const parameters = withReadOptions(queryOf(query), options);
    const rest = { method: 'GET', path: '/v1/watch', query: parameters, headers: eventStream } as const;
    const url = this.#url.current;
    try {
      const response = await send(url, rest, options, signal).catch((error: unknown) => {
        // The time limit for the first event aborts the signal.
        this.#url.failed(url, signal.aborted);
        throw error;
      });
      const isStream = response.headers.get('content-type')?.startsWith('text/event-stream');
      if (isStream && response.body) yield* eventsIn(response.body, signal);
      else {
        read(url, response, await textOf(response, signal));
        throw noRegistry(url);
      }
    } catch (error) {
      if (signal.aborted) return;
      throw error instanceof RegistryError ? error : failureOf(url, error, undefined);
    }
  }

  async status(options: StatusOptions = {}): Promise<ClusterStatus> {
    const query = new URLSearchParams(options.stateHash ? { hash: 'true' } : {});
    const rest = { method: 'GET', path: '/v1/cluster', query, returns: ['members'] } as const;
    return (await this.#request(rest, options)).body as ClusterStatus;
  }

  async health(options: CallOptions = {}): Promise<HealthReport> {
    const rest = { method: 'GET', path: '/v1/health', expects: 503, returns: ['status'] } as const;
    return (await this.#request(rest, options)).body as HealthReport;
  }

  async watchers(service: string, options: CallOptions = {}): Promise<readonly WatcherRecord[]> {
    const { body } = await this.#request({ method: 'GET', path: `${pathOf(service)}/watchers` }, options);
    if (!Array.isArray(body)) throw noRegistry(this.#url.current);
    return body;
  }

  async figures(options: CallOptions = {}): Promise<FigureHistory> {
    const rest = { method: 'GET', path: '/v1/cluster/figures', returns: ['members'] } as const;
    return (await this.#request(rest, options)).body as FigureHistory;
  }

  /** The runtime closes idle connections by itself. */
  close(): void {
    this.#url.close();
  }
}

/** Errors are JSON. Without the second type, a member takes a browser for an EventSource, and hides their status. */
const eventStream = { accept: 'text/event-stream, application/json' } as const;

export const restTransport: Transport = {
  connect(address) {
    // A password in it would end up in error messages.
    const isUrl = /^https?:\/\/[^@?#\s]+$/i.test(address) && URL.canParse(address);
    if (isUrl) return new RestMember(address.replace(/\/+$/, '').replace(/\/v1$/, ''));
    const mistake = /[@?#]/.test(address) ? 'without user name, password, query and fragment' : `not "${address}"`;
    throw new RegistryError(
      'invalid_parameter',
      `The address of a member must be like "http://localhost:8500", ${mistake}.`,
      { field: 'members' },
    );
  },
  addressOf: ({ rest_address }: MemberStatus) => rest_address,
  isLocal: (address) => URL.canParse(address) && isLoopback(new URL(address).hostname),
  isAsSafe: (address, discovered) => isHttps(discovered) || !isHttps(address),
};

/** The scheme of a URL is case-insensitive. */
function isHttps(url: string): boolean {
  return /^https:/i.test(url);
}

/** @throws RegistryError `validation_error` for a name or id that would lead to another path, or cannot be encoded */
function pathOf(...parts: readonly string[]): string {
  for (const [index, part] of parts.entries()) {
    if (typeof part === 'string' && !/^\.{0,2}$|\p{Surrogate}/u.test(part)) continue;
    const field = index === 0 ? 'name' : 'id';
    throw new RegistryError('validation_error', `${field} is required: it must be a string such as "my-service".`, {
      field,
      value: part,
    });
  }
  return `/v1/services/${parts.map(encodeURIComponent).join('/')}`;
}

function queryOf(query: ListQuery & WatchQuery & HistoryQuery): URLSearchParams {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(parametersOf(query))) {
    for (const one of [value].flat()) parameters.append(name, String(one));
  }
  return parameters;
}

function withReadOptions(query: URLSearchParams, { consistency, hold }: ReadOptions): URLSearchParams {
  if (consistency !== undefined) query.set('consistency', consistency);
  if (hold) {
    query.set('index', String(hold.after));
    query.set('wait', `${hold.waitMs}ms`);
  }
  return query;
}

/** @throws RegistryError if it is another program's response */
function readResponseOf<T>({ headers, body }: RestResponse, value: T): ReadResponse<T> {
  const revision = headers.get('x-manifest-index');
  if (revision === null || typeof body !== 'object') throw noRegistry('The server');
  const staleness = headers.get('x-manifest-staleness-ms');
  return {
    value,
    revision: Number(revision),
    leader: headers.get('x-manifest-leader'),
    staleness_ms: staleness === null ? null : Number(staleness),
  };
}

function noRegistry(url: string): RegistryError {
  return new RegistryError('not_found', `${url} is not a registry. Use the REST address of a member.`);
}
