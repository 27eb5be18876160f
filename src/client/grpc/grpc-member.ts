import { isLoopback } from '../../shared/base/loopback.ts';
import { adviseOnBrackets } from '../../shared/base/text/brackets.ts';
import {
  fromFiguresResponse,
  fromHealthResponse,
  fromStatusResponse,
  type WatchersResponse,
} from '../../shared/grpc-messages/cluster-messages.ts';
import {
  fromGetHistoryResponse,
  type SearchResponse,
  toGetHistoryRequest,
} from '../../shared/grpc-messages/history-messages.ts';
import {
  type ClaimResponse,
  type RevokeLockResponse,
  toAwaitClaimRequest,
  toListLocksRequest,
} from '../../shared/grpc-messages/locks.ts';
import {
  fromGetDependenciesResponse,
  fromGetOverviewResponse,
  fromPageResponse,
  fromQueryResponse,
  type GetServiceResponse,
  toListServicesRequest,
  toQueryRequest,
  toReadRequest,
} from '../../shared/grpc-messages/query-messages.ts';
import { fromListSourcesResponse, toListSourcesRequest } from '../../shared/grpc-messages/sources.ts';
import { toWatchRequest } from '../../shared/grpc-messages/watch-messages.ts';
import { fromWhyResponse, toWhyRequest } from '../../shared/grpc-messages/why-messages.ts';
import type { ClaimWait, LocksPage } from '../../shared/model/locks/lock-service.ts';
import { checkFilters, checkOnlyFilters, maxLimit } from '../../shared/model/queries/query-parameters.ts';
import type { CatalogPage, InstancePage, ReadOptions, ReadResponse } from '../../shared/model/service.ts';
import type { SourceChangeResult } from '../../shared/model/sources/source-service.ts';
import { localDatacenter, nearestDatacenter } from '../../shared/replicated/datacenters.ts';
import { invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import { HealthyFirst } from '../../shared/replicated/maintenance.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord, RegistrationResult } from '../../shared/replicated/records.ts';
import type { SourceChange } from '../../shared/replicated/sources/sources.ts';
import type { ClientTransport, RemoteMember } from '../calls/member.ts';
import { Channel } from './channel.ts';
import {
  checkExpectation,
  checkMaintenance,
  checkNodeMaintenance,
  checkRegistration,
  checkUpdate,
} from './registration.ts';
import { withoutAlteredPuts } from './source-changes.ts';

type UpdateResponse = { readonly instance: InstanceRecord } & Pick<RegistrationResult, 'warnings'>;

/** One member over gRPC. */
export function grpcMember(channel: Channel): RemoteMember {
  const call = channel.call.bind(channel);

  const member: RemoteMember = {
    register: async (input, options) => call('Register', checkRegistration(input), options),
    heartbeat: async (target, options) => call('Heartbeat', target, options),
    heartbeats: async (instances, options) => call('Heartbeats', { instances }, options),
    deregister: async (target, options) => call('Deregister', target, options),
    async update(update, options) {
      const { instance, ...remarks } = await call<UpdateResponse>('Update', checkUpdate(update), options);
      return { ...instance, ...remarks };
    },
    async setMaintenance(input, options) {
      const { min_up, restart, ...update } = checkMaintenance(input);
      if (min_up === undefined && !restart && !update.run) return call('SetMaintenance', update, options);
      return call('SetGuardedMaintenance', { ...update, min_up, restart }, options);
    },
    setNodeMaintenance: async (update, options) => call('SetNodeMaintenance', checkNodeMaintenance(update), options),
    expect: async (expectation, options) => call('Expect', checkExpectation(expectation), options),
    reportCalls: async (report, options) => void (await call('ReportCalls', report, options)),
    resign: async (resignation, options) => call('Resign', resignation, options),

    async getInstances(name, filter = {}, options = {}) {
      checkFilters(filter);
      try {
        const request = { name, ...toQueryRequest(asInventory(filter), options) };
        const response = await call<GetServiceResponse>('GetService', request, options);
        return fromQueryResponse(response, response.instances);
      } catch (error) {
        if (!(error instanceof RegistryError) || error.code !== 'payload_too_large') throw error;
        return getInPages(member, { ...filter, services: [name] }, { ...options, longPoll: undefined });
      }
    },
    async list(query = {}, options = {}) {
      checkFilters(query);
      return fromPageResponse<InstancePage>(await call('ListServices', toListServicesRequest(query, options), options));
    },
    async catalog(query = {}, options = {}) {
      checkFilters(query);
      return fromPageResponse<CatalogPage>(await call('GetCatalog', toListServicesRequest(query, options), options));
    },
    async history(query = {}, options = {}) {
      checkFilters(query);
      checkOnlyFilters(query, 'types', 'failures', 'since', 'until', 'before', 'grouped', 'cluster_events', 'limit');
      return fromGetHistoryResponse(await call('GetHistory', toGetHistoryRequest(query, options), options), query);
    },
    why: async (query, options = {}) => fromWhyResponse(await call('Why', toWhyRequest(query, options), options)),
    async search(query, options = {}) {
      const response = await call<SearchResponse>('Search', { ...query, consistency: options.consistency }, options);
      return fromQueryResponse(response, response.hits);
    },
    async capabilities({ task, limit, ...filter }, options = {}) {
      const request = { task, limit, ...toQueryRequest(filter, options) };
      const response = await call<GetServiceResponse>('FindCapabilities', request, options);
      return fromQueryResponse(response, response.instances);
    },
    dependencies: async (options = {}) =>
      fromGetDependenciesResponse(
        await call('GetDependencies', { consistency: options.consistency, environment: options.environment }, options),
      ),
    overview: async (options = {}) =>
      fromGetOverviewResponse(
        await call('GetOverview', { ...toReadRequest(options), environment: options.environment }, options),
      ),

    watch(query, options = {}) {
      checkFilters(query);
      checkOnlyFilters(query, 'from', 'initial', 'cluster_events', 'consul', 'progress', 'grouped');
      return channel.watch(toWatchRequest(query, options), options);
    },

    locks: {
      claim: async (request, options) => (await call<ClaimResponse>('Claim', request, options)).claim,
      renew: async (claim, options) => (await call<ClaimResponse>('RenewClaim', claim, options)).claim,
      awaitClaim: async (request, options) =>
        (await call<ClaimResponse>('AwaitClaim', toAwaitClaimRequest(request as ClaimWait), options)).claim,
      release: async (claim, options) => call('ReleaseClaim', claim, options),
      revoke: async (lock, options) => (await call<RevokeLockResponse>('RevokeLock', lock, options)).lock,
      list: async (query, options = {}) =>
        fromPageResponse<LocksPage>(await call('ListLocks', toListLocksRequest(query, options), options)),
    },

    sources: {
      open: async (request, options) => call('OpenSource', request, options),
      async change(input, options) {
        const { change, refused } = withoutAlteredPuts(input as SourceChange);
        const result = await call<SourceChangeResult>('ChangeSource', change, options);
        return { ...result, refused: [...refused, ...result.refused] };
      },
      delete: async (source, options) => call('DeleteSource', source, options),
      list: async (options = {}) =>
        fromListSourcesResponse(await call('ListSources', toListSourcesRequest(options), options)),
    },

    status: async (options) => fromStatusResponse(await call('Status', { state_hash: options?.stateHash }, options)),
    health: async (options) => fromHealthResponse(await call('Health', {}, options)),
    figures: async (options) => fromFiguresResponse(await call('Figures', {}, options)),
    watchers: async (service, options) => (await call<WatchersResponse>('Watchers', { service }, options)).watchers,

    close: () => channel.close(),
  };
  return member;
}

/**
 * `GetService` returns only the instances that the member chooses for the caller, unless the filter names an environment.
 * A client chooses by itself, and so needs all of them. Including a standard environment adds no instance to an inventory,
 * so the members of 0.9.0, whose `GetService` is always one, return the same.
 */
function asInventory(filter: InstanceFilter): InstanceFilter {
  const { environment, include_environment } = filter;
  return (environment ?? include_environment) === undefined ? { ...filter, include_environment: 'production' } : filter;
}

/** Reads a service whose instances do not fit into one message. The result is at least as new as its revision. */
async function getInPages(
  member: RemoteMember,
  filter: InstanceFilter,
  options: ReadOptions,
): Promise<ReadResponse<readonly InstanceRecord[]>> {
  const first = await member.list({ ...filter, limit: maxLimit }, options);
  const all = [...first.value.instances];
  // The nearest region could change between two pages, so the later pages name the region of the first one.
  const isNearest = filter.datacenter === nearestDatacenter;
  const datacenter = isNearest ? (all[0]?.datacenter ?? localDatacenter) : filter.datacenter;
  for (let cursor = first.value.next; cursor !== null;) {
    const { value } = await member.list({ ...filter, datacenter, limit: maxLimit, cursor }, options);
    all.push(...value.instances);
    cursor = value.next;
  }
  const healthyFirst = new HealthyFirst<InstanceRecord>();
  for (const instance of all) healthyFirst.add(instance, instance.status, instance.draining);
  return { ...first, value: healthyFirst.all() };
}

export const grpcTransport: ClientTransport = {
  connect(address, ca) {
    const port = Number(/^(?:\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5})$/.exec(address)?.[1] ?? 0);
    if (port >= 1 && port <= 65_535) return grpcMember(new Channel(address, ca));
    // The address could contain a password, which must not appear in an error message.
    const shown = /[@?#]/.test(address) ? '' : `, not "${address}"`;
    throw invalidParameter(
      'members',
      `The gRPC address of a member must be like "localhost:8502"${shown}${adviseOnBrackets(address)}.`,
    );
  },
  addressOf: ({ grpc_address }) => grpc_address,
  isLocal: (address) => isLoopback(address.replace(/:\d+$/, '')),
  isAsSafe: () => true,
};
