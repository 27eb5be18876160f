import { RegistryError } from '../../model/errors.ts';
import {
  parseCatalogQuery,
  parseConsistency,
  parseHistoryQuery,
  parseHold,
  parseInstanceFilter,
  parseListQuery,
  parseSearchQuery,
} from '../../model/queries/queries.ts';
import { parametersOf } from '../../model/queries/query-parameters.ts';
import type { HeartbeatTarget, MaintenanceUpdate, Registration } from '../../model/records.ts';
import type { ServedOptions } from '../../model/service.ts';
import { parseName } from '../../model/validation/validation.ts';
import {
  type StatusRequest,
  toFiguresResponse,
  toHealthResponse,
  toStatusResponse,
  type WatchersRequest,
} from '../../wire/cluster-messages.ts';
import {
  fromGetHistoryRequest,
  type GetHistoryRequest,
  type SearchRequest,
  toGetHistoryResponse,
  toHistoryMessage,
} from '../../wire/history-messages.ts';
import { messageOf } from '../../wire/protocol.ts';
import {
  type FilterMessage,
  fromFilter,
  type GetServiceRequest,
  type ListServicesRequest,
  type ReadRequest,
  toDependencyMessage,
  toQueryResponse,
} from '../../wire/query-messages.ts';
import { fromUpdateRequest, type UpdateRequest } from '../../wire/update-messages.ts';
import { parseHeartbeatBatch } from '../heartbeat-batch.ts';
import { countHeartbeats } from '../heartbeat-counting.ts';
import { warningsFor, warningsForUpdate } from '../registration-warnings.ts';
import { type CallContext, type CallRules, type UnaryCall, unary } from './calls.ts';
import { encodedInSlices } from './encoded.ts';
import { type HeartbeatsRequest, heartbeatStream } from './heartbeat-stream.ts';
import type { Implementation } from './protocol/grpc-server.ts';
import { encodedPage } from './record-bytes.ts';
import { watchStream } from './watch-stream.ts';

const catalog = messageOf<object>('manifest.v1.GetCatalogResponse');
const overview = messageOf<object>('manifest.v1.GetOverviewResponse');
const watchers = messageOf<object>('manifest.v1.WatchersResponse');
const dependencies = messageOf<object>('manifest.v1.GetDependenciesResponse');
const history = messageOf<object>('manifest.v1.GetHistoryResponse');
const search = messageOf<object>('manifest.v1.SearchResponse');

/** gRPC clients reject longer messages by default, with an error that does not say what to do. */
const mostServiceBytes = 4 * 1024 * 1024;

const noFilter = parseInstanceFilter({});

/** `manifest.v1.Registry` */
export function registryImplementation(context: CallContext): Implementation {
  const { registry, limits } = context;
  const leases = countHeartbeats(registry, context.metrics);
  const write = (name: string): CallRules => ({ name, admission: 'other', isWrite: true });
  const renewal = (name: string): CallRules => ({ name, admission: 'heartbeat', isWrite: true, isTrivial: () => true });
  const read = (name: string): CallRules => ({ name, admission: 'other' });
  const heldRead = (name: string): CallRules<Pick<ReadRequest, 'after_revision'>> => ({
    name,
    admission: ({ after_revision }) => (after_revision === undefined ? 'other' : 'watch'),
  });
  const getService: CallRules<GetServiceRequest> = {
    ...heldRead('GetService'),
    isTrivial: ({ filter, after_revision }) => after_revision === undefined && isEmptyFilter(filter),
  };
  return {
    Register: unary<Registration, object>(context, write('Register'), async (request, options, call) => {
      // A version that is not set is empty in the message.
      const registration = { ...request, version: request.version || undefined };
      const client = call.client();
      const result = await registry.register(registration, options);
      return { ...result, warnings: warningsFor(request, client) };
    }),
    Heartbeat: unary<HeartbeatTarget, object>(context, renewal('Heartbeat'), (target, options) =>
      leases.heartbeat(target, options),
    ),
    Heartbeats: unary<HeartbeatsRequest, object>(context, renewal('Heartbeats'), ({ instances }, options) =>
      leases.heartbeats(parseHeartbeatBatch({ instances }, limits.heartbeatsPerRequest), options),
    ),
    HeartbeatStream: heartbeatStream(context, leases),
    Deregister: unary<HeartbeatTarget, object>(context, write('Deregister'), (target, options) =>
      registry.deregister(target, options),
    ),
    Update: unary<UpdateRequest, object>(context, write('Update'), async (request, options, call) => {
      const update = fromUpdateRequest(request);
      const client = call.client();
      return { instance: await registry.update(update, options), warnings: warningsForUpdate(update, client) };
    }),
    SetMaintenance: unary<MaintenanceUpdate, object>(context, write('SetMaintenance'), (update, options) =>
      registry.setMaintenance(update, options),
    ),
    GetCatalog: unary<ListServicesRequest, object>(context, heldRead('GetCatalog'), async (request, options, call) => {
      const { filter, limit, cursor } = request;
      const query = { ...fromFilter(filter), limit: limit || undefined, cursor: cursor || undefined };
      const result = await registry.catalog(
        parseCatalogQuery(parametersOf(query)),
        readOptions(request, options, call),
      );
      const { services, total, next: next_cursor } = result.value;
      const response = { ...toQueryResponse(result), services, total, next_cursor };
      return encodedInSlices(catalog, response, (service) => service, call);
    }),
    GetService: unary<GetServiceRequest, object>(context, getService, async (request, options, call) => {
      const name = parseName(request.name);
      const filter = isEmptyFilter(request.filter)
        ? noFilter
        : parseInstanceFilter(parametersOf(fromFilter(request.filter)));
      const result = await registry.getInstances(name, filter, readOptions(request, options, call));
      const encoded = await encodedPage(toQueryResponse(result), result.value, call);
      if (encoded.bytes.length <= mostServiceBytes) return encoded;
      throw new RegistryError(
        'payload_too_large',
        `${name} has too many instances for one message. Use ListServices with filter.services, page by page.`,
        { details: { limit_bytes: mostServiceBytes } },
      );
    }),
    ListServices: unary<ListServicesRequest, object>(
      context,
      heldRead('ListServices'),
      async (request, options, call) => {
        // A number or text that is not set is 0 or empty in a message.
        const page = { limit: request.limit || undefined, offset: request.offset || undefined };
        const query = { ...fromFilter(request.filter), ...page, cursor: request.cursor || undefined };
        const result = await registry.list(parseListQuery(parametersOf(query)), readOptions(request, options, call));
        const { instances, total, next: next_cursor } = result.value;
        return encodedPage({ total, next_cursor, ...toQueryResponse(result) }, instances, call);
      },
    ),
    GetHistory: unary<GetHistoryRequest, object>(context, heldRead('GetHistory'), async (request, options, call) => {
      const query = parseHistoryQuery(parametersOf(fromGetHistoryRequest(request)));
      const result = await registry.history(query, readOptions(request, options, call));
      const response = { ...toGetHistoryResponse(result.value), ...toQueryResponse(result) };
      return encodedInSlices(history, response, toHistoryMessage, call);
    }),
    Search: unary<SearchRequest, object>(context, read('Search'), async (request, options, call) => {
      const query = parseSearchQuery({ q: request.text, limit: request.limit || undefined });
      const result = await registry.search(query, readOptions(request, options, call));
      return encodedInSlices(search, { hits: result.value, ...toQueryResponse(result) }, (hit) => hit, call);
    }),
    GetDependencies: unary<Pick<ReadRequest, 'consistency'>, object>(
      context,
      read('GetDependencies'),
      async (request, options, call) => {
        const result = await registry.dependencies(readOptions(request, options, call));
        const response = { ...result.value, ...toQueryResponse(result) };
        return encodedInSlices(dependencies, response, toDependencyMessage, call);
      },
    ),
    GetOverview: unary<ReadRequest, object>(context, heldRead('GetOverview'), async (request, options, call) => {
      const result = await registry.overview(readOptions(request, options, call));
      const response = { ...result.value, ...toQueryResponse(result) };
      return encodedInSlices(overview, response, (problem) => problem, call);
    }),
    Watch: watchStream(context),
  };
}

/** Lists and maps are part of a decoded message even if they are empty. */
function isEmptyFilter(filter: FilterMessage | undefined): boolean {
  return !filter || Object.values(filter).every((each) => typeof each === 'object' && Object.keys(each).length === 0);
}

function readOptions(request: ReadRequest, options: ServedOptions, call: UnaryCall): ServedOptions {
  const { after_revision: index, wait } = request;
  const hold = parseHold({ index, wait: wait === undefined ? undefined : `${Math.round(wait * 1_000)}ms` });
  // Field by field: a copy of an object that gets more fields takes a tenth of the time of a read.
  return {
    arrivedMs: options.arrivedMs,
    requestId: options.requestId,
    authToken: options.authToken,
    timeoutMs: options.timeoutMs,
    consistency: parseConsistency(request.consistency),
    turn: (isInOneService) => call.turnToSearch(isInOneService),
    reserve: (bytes) => call.reserve(bytes),
    client: call.client(),
    isGone: () => call.isGone(),
    hold: hold ? { ...hold, signal: call.endSignal() } : undefined,
  };
}

/** `manifest.v1.Cluster`. Available under any load, like the same requests over REST. */
export function clusterImplementation(context: CallContext): Implementation {
  const { cluster } = context;
  const look = (name: string): CallRules => ({ name, admission: null });
  return {
    Status: unary<StatusRequest, object>(
      context,
      { ...look('Status'), admission: ({ state_hash }) => (state_hash ? 'other' : null) },
      async (request, options) =>
        toStatusResponse(await cluster.status({ ...options, stateHash: request.state_hash === true })),
    ),
    Health: unary<object, object>(context, look('Health'), async (_request, options) =>
      toHealthResponse(await cluster.health(options)),
    ),
    Watchers: unary<WatchersRequest, object>(
      context,
      { name: 'Watchers', admission: 'other' },
      async ({ service }, options, call) => {
        const name = parseName(service, 'service');
        const response = { watchers: await cluster.watchers(name, readOptions({}, options, call)) };
        return encodedInSlices(watchers, response, (watcher) => watcher, call);
      },
    ),
    Figures: unary<object, object>(context, look('Figures'), async (_request, options) =>
      toFiguresResponse(await cluster.figures(options)),
    ),
  };
}
