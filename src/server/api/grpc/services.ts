import { andThen } from '../../../shared/base/eventually.ts';
import {
  type StatusRequest,
  toFiguresResponse,
  toHealthResponse,
  toStatusResponse,
  type WatchersRequest,
} from '../../../shared/grpc-messages/cluster-messages.ts';
import {
  fromGetHistoryRequest,
  type GetHistoryRequest,
  type SearchRequest,
  toGetHistoryResponse,
  toHistoryMessage,
} from '../../../shared/grpc-messages/history-messages.ts';
import { listEntryCounter } from '../../../shared/grpc-messages/list-entries.ts';
import { messageOf } from '../../../shared/grpc-messages/protocol.ts';
import {
  type FilterMessage,
  type FindCapabilitiesRequest,
  fromFilter,
  type GetServiceRequest,
  type ListServicesRequest,
  toDependencyMessage,
  toQueryResponse,
  type WireReadRequest,
} from '../../../shared/grpc-messages/query-messages.ts';
import { fromUpdateRequest, type UpdateRequest } from '../../../shared/grpc-messages/update-messages.ts';
import type { WhyRequest } from '../../../shared/grpc-messages/why-messages.ts';
import {
  parseCapabilityQuery,
  parseCatalogQuery,
  parseConsistency,
  parseHistoryQuery,
  parseInstanceFilter,
  parseListQuery,
  parseLongPoll,
  parseReportQuery,
  parseSearchQuery,
  parseWhyQuery,
} from '../../../shared/model/queries/queries.ts';
import { parametersOf } from '../../../shared/model/queries/query-parameters.ts';
import type { ReportQuery } from '../../../shared/model/service.ts';
import { parseName } from '../../../shared/model/validation/instance-requests.ts';
import { allEnvironments } from '../../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { Freshness } from '../call-options.ts';
import { checkBatchLength } from '../heartbeats.ts';
import { operations } from '../operations.ts';
import type { Pipeline } from '../pipeline.ts';
import { findReached } from '../traffic-lookup.ts';
import { plain, type Translations, unary } from './calls.ts';
import { encodedInSlices } from './encoded.ts';
import { serveHeartbeatStream } from './heartbeat-stream.ts';
import { encodedPage } from './record-bytes.ts';
import { serveWatch } from './watch-stream.ts';

const catalog = messageOf<object>('manifest.v1.GetCatalogResponse');
const overview = messageOf<object>('manifest.v1.GetOverviewResponse');
const watchers = messageOf<object>('manifest.v1.WatchersResponse');
const dependencies = messageOf<object>('manifest.v1.GetDependenciesResponse');
const history = messageOf<object>('manifest.v1.GetHistoryResponse');
const search = messageOf<object>('manifest.v1.SearchResponse');

/**
 * The size limit for a `GetService` response. By default, gRPC clients refuse longer messages with an error that does
 * not say what to do.
 */
const maxServiceBytes = 4 * 1024 * 1024;

/** Most lookups have no condition, and at most ask for an inventory. Parsing their filters each time would take 3 µs. */
const plainFilters = new Map(
  [undefined, 'production', allEnvironments].map((included) => [
    included,
    parseInstanceFilter({ include_environment: included }),
  ]),
);

/**
 * Returns the methods of the service `manifest.v1.Registry`. Protobuf decodes an unset number as 0 and an unset string
 * as empty, so the methods replace those values by `undefined`.
 */
export function registryMethods(pipeline: Pipeline): Translations {
  const { heartbeatsBodyBytes, heartbeatsPerRequest } = pipeline.services.limits;
  // The entries are counted before decoding: a message of 1 MiB can have 500,000 empty heartbeats, which take 0.4 s to
  // decode.
  const batchesIn = (requestType: string) => {
    const countEntries = listEntryCounter(requestType);
    const check = (message: Buffer) => checkBatchLength(countEntries(message), heartbeatsPerRequest);
    return { limitBytes: heartbeatsBodyBytes, check };
  };
  return {
    Register: unary<Registration>(operations.register, (request, call) => {
      const registration = request.version ? request : { ...request, version: undefined };
      return andThen(call.run(operations.register, registration), ({ result, warnings }) =>
        warnings.length > 0 ? { ...result, warnings } : result,
      );
    }),
    Heartbeat: plain(operations.heartbeat),
    Heartbeats: { ...plain(operations.heartbeats), ...batchesIn('manifest.v1.HeartbeatsRequest') },
    HeartbeatStream: {
      operation: operations.heartbeats,
      serve: (exchange) => serveHeartbeatStream(pipeline, exchange),
      ...batchesIn('manifest.v1.HeartbeatStreamRequest'),
    },
    Deregister: plain(operations.deregister),
    Update: unary<UpdateRequest>(operations.update, (request, call) =>
      call.run(operations.update, fromUpdateRequest(request)),
    ),
    SetMaintenance: plain(operations.setMaintenance),
    SetGuardedMaintenance: plain(operations.setMaintenance),
    SetNodeMaintenance: plain(operations.setNodeMaintenance),
    Expect: plain(operations.expect),
    ReportCalls: unary<unknown>(operations.reportCalls, async (request, call) => {
      await call.run(operations.reportCalls, request, { consistency: 'stale' });
      return {};
    }),
    Resign: plain(operations.resign),
    GetCatalog: unary<ListServicesRequest>(operations.catalog, async (request, call) => {
      const { filter, limit, cursor } = request;
      const query = { ...fromFilter(filter), limit: limit || undefined, cursor: cursor || undefined };
      const result = await call.run(operations.catalog, parseCatalogQuery(parametersOf(query)), freshnessOf(request));
      const { services, total, next: next_cursor } = result.value;
      const response = { ...toQueryResponse(result), services, total, next_cursor };
      return encodedInSlices(catalog, response, (service) => service, call);
    }),
    GetService: unary<GetServiceRequest>(operations.instances, (request, call) => {
      const name = parseName(request.name);
      const filter = filterOf(request.filter);
      return andThen(findReached(call, { name, filter }, freshnessOf(request)), ({ found, reached }) =>
        andThen(encodedPage(toQueryResponse(found), reached, call), (bytes) => unlessTooLong(bytes, name)),
      );
    }),
    ListServices: unary<ListServicesRequest>(operations.list, async (request, call) => {
      const page = { limit: request.limit || undefined, offset: request.offset || undefined };
      const query = { ...fromFilter(request.filter), ...page, cursor: request.cursor || undefined };
      const result = await call.run(operations.list, parseListQuery(parametersOf(query)), freshnessOf(request));
      const { instances, total, next: next_cursor } = result.value;
      return encodedPage({ total, next_cursor, ...toQueryResponse(result) }, instances, call);
    }),
    GetHistory: unary<GetHistoryRequest>(operations.history, async (request, call) => {
      const query = parseHistoryQuery(parametersOf(fromGetHistoryRequest(request)));
      const result = await call.run(operations.history, query, freshnessOf(request));
      const response = { ...toGetHistoryResponse(result.value), ...toQueryResponse(result) };
      return encodedInSlices(history, response, toHistoryMessage, call);
    }),
    Why: unary<WhyRequest>(operations.why, async (request, call) => {
      const query = parseWhyQuery(request.name, { ...parametersOf(fromFilter(request.filter)), at: request.at });
      const result = await call.run(operations.why, query, freshnessOf(request));
      return { explanation: result.value, ...toQueryResponse(result) };
    }),
    Search: unary<SearchRequest>(operations.search, async (request, call) => {
      const query = parseSearchQuery({ q: request.text, limit: request.limit || undefined });
      const result = await call.run(operations.search, query, freshnessOf(request));
      return encodedInSlices(search, { hits: result.value, ...toQueryResponse(result) }, (hit) => hit, call);
    }),
    FindCapabilities: unary<FindCapabilitiesRequest>(operations.capabilities, async (request, call) => {
      const { task, filter, limit } = request;
      const query = parseCapabilityQuery({ ...parametersOf(fromFilter(filter)), task, limit: limit || undefined });
      const result = await call.run(operations.capabilities, query, freshnessOf(request));
      return encodedPage(toQueryResponse(result), result.value, call);
    }),
    GetDependencies: unary<WireReadRequest & ReportQuery>(operations.dependencies, async (request, call) => {
      const result = await call.run(operations.dependencies, parseReportQuery(request), freshnessOf(request));
      return encodedInSlices(dependencies, { ...result.value, ...toQueryResponse(result) }, toDependencyMessage, call);
    }),
    GetOverview: unary<WireReadRequest & ReportQuery>(operations.overview, async (request, call) => {
      const result = await call.run(operations.overview, parseReportQuery(request), freshnessOf(request));
      return encodedInSlices(overview, { ...result.value, ...toQueryResponse(result) }, (problem) => problem, call);
    }),
    Watch: { operation: operations.watch, serve: serveWatch },
  };
}

/** The methods of the service `manifest.v1.Cluster`. */
export const clusterMethods: Translations = {
  Status: unary<StatusRequest>(operations.status, async ({ state_hash }, call) =>
    toStatusResponse(await call.run(state_hash ? operations.stateHash : operations.status, undefined)),
  ),
  Health: unary(operations.health, async (_, call) => toHealthResponse(await call.run(operations.health, undefined))),
  Watchers: unary<WatchersRequest>(operations.watchers, async ({ service }, call) => {
    const response = { watchers: await call.run(operations.watchers, parseName(service, 'service')) };
    return encodedInSlices(watchers, response, (watcher) => watcher, call);
  }),
  WhoAmI: unary(operations.whoAmI, (_, call) => call.run(operations.whoAmI, undefined)),
  Figures: unary(operations.figures, async (_, call) =>
    toFiguresResponse(await call.run(operations.figures, undefined)),
  ),
};

function freshnessOf({ consistency, after_revision: index, wait }: WireReadRequest): Freshness {
  const longPoll = parseLongPoll({ index, wait: wait === undefined ? undefined : `${Math.round(wait * 1_000)}ms` });
  return { consistency: parseConsistency(consistency), longPoll: longPoll ?? undefined };
}

/** @throws RegistryError `invalid_parameter` */
export function filterOf(message: FilterMessage | undefined): InstanceFilter {
  const known = message && hasConditions(message) ? undefined : plainFilters.get(message?.include_environment);
  return known ?? parseInstanceFilter(parametersOf(fromFilter(message)));
}

/** A decoded message always has its lists and maps, even if they are empty. */
function hasConditions(filter: FilterMessage): boolean {
  for (const field in filter) {
    const value = filter[field as keyof FilterMessage];
    if (field !== 'include_environment' && (typeof value !== 'object' || Object.keys(value).length > 0)) return true;
  }
  return false;
}

function unlessTooLong(response: Buffer, name: string): Buffer {
  if (response.length <= maxServiceBytes) return response;
  throw new RegistryError(
    'payload_too_large',
    `${name} has too many instances for one message. Use ListServices with filter.services, page by page, and set filter.environment, because a list has all standard environments.`,
    { details: { limit_bytes: maxServiceBytes } },
  );
}
