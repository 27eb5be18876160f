import { isLoopbackUrl } from '../../shared/base/loopback.ts';
import { adviseOnBrackets } from '../../shared/base/text/brackets.ts';
import type { HistoryQuery } from '../../shared/model/history.ts';
import type { ClaimKey, ClaimRequest, ClaimWait } from '../../shared/model/locks/lock-service.ts';
import type { ListedNode } from '../../shared/model/nodes/listed-nodes.ts';
import type { StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import { parametersOf } from '../../shared/model/queries/query-parameters.ts';
import type {
  CallOptions,
  ClusterWatchQuery,
  ListQuery,
  ReadOptions,
  ReadResponse,
  ServiceSummary,
} from '../../shared/model/service.ts';
import type { OpenSourceRequest } from '../../shared/model/sources/source-service.ts';
import { invalidField, invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { Expectation } from '../../shared/replicated/expectation.ts';
import type { LockKey } from '../../shared/replicated/locks/locks.ts';
import type {
  Deregistration,
  InstanceRecord,
  InstanceUpdate,
  MaintenanceUpdate,
  NodeMaintenanceUpdate,
  RegistrationResult,
  Resignation,
} from '../../shared/replicated/records.ts';
import type { SourceChange, SourceRecord } from '../../shared/replicated/sources/sources.ts';
import type { CaSource, ClientTransport, RemoteMember } from '../calls/member.ts';
import { parseEvents } from './events.ts';
import type { HttpClient } from './http-client.ts';
import { MemberUrl } from './member-url.ts';
import { failureOf, type OutgoingRequest, type RestResponse, read, readText, request, send } from './requests.ts';

const represented = { prefer: 'return=representation' } as const;

const claimFields = ['state', 'ttl'] as const;

/** One member over REST. */
function restMember(given: string, ca: CaSource, httpClient: HttpClient | undefined): RemoteMember {
  const address = new MemberUrl(given);

  async function respond(options: CallOptions = {}, rest: OutgoingRequest): Promise<RestResponse> {
    const url = address.current;
    try {
      return await request(url, rest, { ...options, ca, httpClient });
    } catch (error) {
      // Errors that a member sent have no URL.
      const { code, details } = error as RegistryError;
      if (details?.url === url && !options.signal?.aborted) address.failed(url, code === 'outcome_unknown');
      throw error;
    }
  }

  async function call<Body>(options: CallOptions | undefined, rest: OutgoingRequest): Promise<Body> {
    return (await respond(options, rest)).body as Body;
  }

  /** A read of the registry's state. @throws RegistryError, even for another program's response */
  async function get<Value>(
    options: ReadOptions = {},
    { query = new URLSearchParams(), ...rest }: Omit<OutgoingRequest, 'method'>,
    valueIn = (response: RestResponse) => response.body as Value,
  ): Promise<ReadResponse<Value>> {
    const response = await respond(options, { method: 'GET', query: withReadOptions(query, options), ...rest });
    const { headers, body } = response;
    const revision = headers.get('x-manifest-index');
    if (revision === null || typeof body !== 'object') throw noRegistry('The server');
    const staleness = headers.get('x-manifest-staleness-ms');
    const copyAgeMs = headers.get('x-manifest-copy-age-ms');
    return {
      value: valueIn(response),
      revision: Number(revision),
      leader: headers.get('x-manifest-leader'),
      staleness_ms: staleness === null ? null : Number(staleness),
      ...(copyAgeMs !== null && { copy_age: Number(copyAgeMs) / 1_000 }),
    };
  }

  async function* watch(query: ClusterWatchQuery, options: ReadOptions = {}): AsyncGenerator<StreamedEvent, void> {
    const { signal = new AbortController().signal } = options;
    const parameters = withReadOptions(queryOf(query), options);
    const rest = { method: 'GET', path: '/v1/watch', query: parameters, headers: eventStream } as const;
    const url = address.current;
    try {
      const response = await send(url, rest, { ...options, ca, httpClient }, signal).catch((error: unknown) => {
        // An aborted signal means that the first event did not arrive in time, so the member may hang.
        address.failed(url, signal.aborted);
        throw error;
      });
      const isStream = response.headers.get('content-type')?.startsWith('text/event-stream');
      if (isStream && response.body) yield* parseEvents(response.body, signal);
      else {
        read(url, response, await readText(response, signal));
        throw noRegistry(url);
      }
    } catch (error) {
      if (signal.aborted) return;
      throw error instanceof RegistryError ? error : failureOf(url, error, undefined);
    }
  }

  return {
    async register(body, options) {
      const returns = ['name', 'id', 'lease_id', 'heartbeat_interval'];
      const response = await respond(options, { method: 'POST', path: '/v1/services', body, returns });
      return { ...(response.body as RegistrationResult), created: response.status === 201 };
    },
    heartbeat: (body, options) =>
      call(options, { method: 'PUT', path: '/v1/heartbeat', body, headers: represented, returns: ['lease_renewed'] }),
    heartbeats: (instances, options) =>
      call(options, { method: 'POST', path: '/v1/heartbeats', body: { instances }, returns: ['failed'] }),
    async deregister(target, options) {
      const { name, id, lease_id, reason } = target as Deregistration;
      const query = definedIn({ lease_id, reason: reason || undefined });
      const path = pathOf(name, id);
      return call(options, { method: 'DELETE', path, query, headers: represented, returns: ['deregistered_at'] });
    },
    async update(update, options) {
      const { name, id, ...body } = update as InstanceUpdate;
      return call(options, { method: 'PATCH', path: pathOf(name, id), body, returns: ['name', 'id', 'interfaces'] });
    },
    async setMaintenance(update, options) {
      const { name, id, ...body } = update as MaintenanceUpdate;
      const path = `${pathOf(name, id)}/maintenance`;
      return call(options, { method: 'PATCH', path, body, returns: ['draining', 'weight'] });
    },
    async setNodeMaintenance(update, options) {
      const { node, ...body } = update as NodeMaintenanceUpdate;
      const path = `/v1/nodes/${encodeSegment(node, 'node', 'db-1')}/maintenance`;
      return call(options, { method: 'PATCH', path, body, returns: ['draining', 'instances'] });
    },
    async expect(expectation, options) {
      const { name, ...body } = expectation as Expectation;
      const path = `/v1/expectations/${encodeSegment(name, 'name', 'billing')}`;
      return call(options, { method: 'PUT', path, body, returns: ['count', 'serving'] });
    },
    reportCalls: async (body, options) =>
      void (await call(options, { method: 'POST', path: '/v1/call-reports', body })),
    resign: async (resignation, options) => {
      const { name, id, ...body } = resignation as Resignation;
      return call(options, { method: 'POST', path: `${pathOf(name, id)}/resign`, body, returns: ['resigned'] });
    },

    getInstances: async (name, filter = {}, options) =>
      get(options, { query: queryOf(filter), path: `${pathOf(name)}/instances` }),
    list: async (query = {}, options) =>
      get(options, { path: '/v1/services', query: queryOf(query) }, (response) => ({
        instances: response.body as readonly InstanceRecord[],
        ...totalAndNext(response),
      })),
    catalog: async (query = {}, options) =>
      get(options, { path: '/v1/catalog', query: queryOf(query) }, (response) => ({
        services: response.body as readonly ServiceSummary[],
        ...totalAndNext(response),
      })),
    history: async (query = {}, options) => get(options, { path: '/v1/history', query: queryOf(query) }),
    async why({ service, at, environment }, options) {
      const query = queryOf({ environment });
      if (at !== undefined) query.set('at', at);
      return get(options, { path: `/v1/why/${segmentsOf(service)}`, query, returns: ['summary', 'facts'] });
    },
    search({ text, limit }, options) {
      const query = new URLSearchParams({ q: text, ...(limit !== undefined && { limit: String(limit) }) });
      return get(options, { path: '/v1/search', query });
    },
    capabilities({ task, ...others }, options) {
      const query = queryOf(others);
      query.set('task', task);
      return get(options, { path: '/v1/capabilities', query });
    },
    dependencies: (options) =>
      get(options, { path: '/v1/dependencies', query: queryOf({ environment: options?.environment }) }),
    overview: (options) =>
      get(options, {
        path: '/v1/overview',
        query: queryOf({ environment: options?.environment }),
        returns: ['problems'],
      }),
    nodes: async (options) => (await get<readonly ListedNode[]>(options, { path: '/v1/nodes' })).value,

    watch,

    locks: {
      async claim(request, options) {
        const { name, claim_id, ...body } = request as ClaimRequest;
        return call(options, { method: 'PUT', path: claimPathOf({ name, claim_id }), body, returns: claimFields });
      },
      renew: async (claim, options) =>
        call(options, { method: 'PUT', path: `${claimPathOf(claim as ClaimKey)}/heartbeat`, returns: claimFields }),
      async awaitClaim(request, options) {
        const { state, wait_seconds: wait, ...claim } = request as ClaimWait;
        const query = definedIn({ state, wait: wait ? `${Math.ceil(wait * 1_000)}ms` : undefined });
        return call(options, { method: 'GET', path: claimPathOf(claim), query, returns: claimFields });
      },
      release: async (claim, options) =>
        call(options, { method: 'DELETE', path: claimPathOf(claim as ClaimKey), returns: ['released'] }),
      async revoke(lock, options) {
        const { name, ...body } = lock as LockKey;
        return call(options, {
          method: 'POST',
          path: `/v1/locks/${segmentsOf(name)}/revoke`,
          body,
          returns: ['waiting'],
        });
      },
      list: (query, options) => get(options, { path: '/v1/locks', query: definedIn(query), returns: ['locks'] }),
    },

    sources: {
      async open(request, options) {
        const { name, ...body } = request as OpenSourceRequest;
        return call(options, { method: 'PUT', path: sourcePathOf(name), body, returns: ['source'] });
      },
      async change(change, options) {
        const { name, ...body } = change as SourceChange;
        return call(options, { method: 'POST', path: `${sourcePathOf(name)}/changes`, body, returns: ['refused'] });
      },
      delete: async (source, options) =>
        call(options, { method: 'DELETE', path: sourcePathOf((source as SourceRecord).name), returns: ['removed'] }),
      list: (options) =>
        get(
          options,
          { path: '/v1/sources', returns: ['sources'] },
          ({ body }) => (body as { readonly sources: readonly SourceRecord[] }).sources,
        ),
    },

    status(options) {
      const query = new URLSearchParams(options?.stateHash ? { hash: 'true' } : {});
      return call(options, { method: 'GET', path: '/v1/cluster', query, returns: ['members'] });
    },
    health: (options) => call(options, { method: 'GET', path: '/v1/health', expects: 503, returns: ['status'] }),
    figures: (options) => call(options, { method: 'GET', path: '/v1/cluster/figures', returns: ['members'] }),
    async watchers(service, options) {
      const body = await call(options, { method: 'GET', path: `${pathOf(service)}/watchers` });
      if (!Array.isArray(body)) throw noRegistry(address.current);
      return body;
    },

    // The runtime closes idle connections by itself.
    close: () => address.close(),
  };
}

/**
 * The second type is for errors. Without it, a member takes a browser for an EventSource, and sends errors with status
 * 200.
 */
const eventStream = { accept: 'text/event-stream, application/json' } as const;

export const restTransportOver = (httpClient?: HttpClient): ClientTransport => ({
  connect(address, ca) {
    // A URL with a password is rejected, because error messages show the URL.
    const isUrl = /^https?:\/\/[^@?#\s]+$/i.test(address) && URL.parse(address) !== null;
    if (isUrl) return restMember(address.replace(/\/+$/, '').replace(/\/v1$/, ''), ca, httpClient);
    const mistake = /[@?#]/.test(address) ? 'without user name, password, query and fragment' : `not "${address}"`;
    throw invalidParameter(
      'members',
      `The address of a member must be like "http://localhost:8500", ${mistake}${adviseOnBrackets(address)}.`,
    );
  },
  addressOf: ({ rest_address }) => rest_address,
  isLocal: isLoopbackUrl,
  isAsSafe: (address, discovered) => isHttps(discovered) || !isHttps(address),
});

/** This transport uses `fetch`, so it works in Node.js, browsers and other runtimes. */
export const restTransport: ClientTransport = restTransportOver();

/** The scheme of a URL is case-insensitive. */
function isHttps(url: string): boolean {
  return /^https:/i.test(url);
}

function pathOf(...parts: readonly string[]): string {
  return `/v1/services/${segmentsOf(...parts)}`;
}

function claimPathOf({ name, claim_id }: ClaimKey): string {
  return `/v1/locks/${segmentsOf(name, 'claims', claim_id)}`;
}

function sourcePathOf(name: string): string {
  return `/v1/sources/${segmentsOf(name)}`;
}

function definedIn(parameters: object): URLSearchParams {
  const defined = Object.entries(parameters).filter(([, value]) => value !== undefined);
  return new URLSearchParams(Object.fromEntries(defined.map(([name, value]) => [name, String(value)])));
}

function segmentsOf(...parts: readonly string[]): string {
  return parts.map((part, index) => encodeSegment(part, index === 0 ? 'name' : 'id', 'my-service')).join('/');
}

/** @throws RegistryError `validation_error` for a name or id that would lead to another path, or cannot be encoded */
function encodeSegment(part: string, field: string, example: string): string {
  if (typeof part === 'string' && !/^\.{0,2}$|\p{Surrogate}/u.test(part)) return encodeURIComponent(part);
  throw invalidField(field, `${field} is required: it must be a string such as "${example}".`, part);
}

function queryOf(query: ListQuery & ClusterWatchQuery & HistoryQuery): URLSearchParams {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(parametersOf(query))) {
    for (const one of [value].flat()) parameters.append(name, String(one));
  }
  return parameters;
}

function withReadOptions(query: URLSearchParams, { consistency, longPoll }: ReadOptions): URLSearchParams {
  if (consistency !== undefined) query.set('consistency', consistency);
  if (longPoll) {
    query.set('index', String(longPoll.after));
    query.set('wait', `${longPoll.waitMs}ms`);
  }
  return query;
}

function totalAndNext({ headers }: RestResponse): { total: number; next: string | null } {
  return { total: Number(headers.get('x-total-count') ?? 0), next: headers.get('x-manifest-cursor') };
}

function noRegistry(url: string): RegistryError {
  return new RegistryError('not_found', `${url} is not a registry. Use the REST address of a member.`);
}
