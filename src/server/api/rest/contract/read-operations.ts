import {
  defaultCapabilityLimit,
  defaultSearchLimit,
  longPollParameters,
} from '../../../../shared/model/queries/queries.ts';
import {
  catalogFilters,
  instanceFilters,
  maxLimit,
  serviceFilters,
} from '../../../../shared/model/queries/query-parameters.ts';
import { catalogLimit, catalogStatus, searchLimit } from '../../../../shared/model/queries/query-schemas.ts';
import { operations } from '../../operations.ts';
import { scrapeKeys } from '../../prometheus-targets.ts';
import { type ApiEndpoint, readResponses } from './endpoint.ts';
import { visibilityHeaders } from './parameters.ts';

/** This file declares the endpoints that read the registry. */

const reads = {
  group: 'Discovery',
  method: 'GET',
  prefixes: ['/v1', ''],
  headers: ['If-None-Match'],
} as const satisfies Partial<ApiEndpoint>;

const lookupRequestHeaders = [...reads.headers, 'X-Manifest-Own-Environment', 'X-Manifest-Environment'] as const;
const lookupHeaders = ['X-Manifest-Copy-Age-Ms', ...visibilityHeaders] as const;
const pageHeaders = ['X-Total-Count', 'X-Manifest-Cursor', 'Link', 'X-Manifest-Copy-Age-Ms'] as const;

export const getCatalog = {
  ...reads,
  id: 'getCatalog',
  operation: operations.catalog,
  path: '/catalog',
  prefixes: ['/v1'],
  summary: 'List services',
  description:
    'Returns all services with their versions and the number of instances in each status, sorted by name. status selects services by their own status; tag, interface, environment, version, region and owner select services with an instance that has the value. Here, version must be an exact version, not a range. With environment, the status, the versions and the numbers of instances are those of that environment. datacenter can name one region, but not * or nearest.',
  query: [...catalogFilters, 'limit', 'cursor', 'consistency', ...longPollParameters],
  limit: catalogLimit.default(maxLimit),
  ownParameters: [
    { name: 'status', in: 'query', schema: catalogStatus, description: 'Only services with this status.' },
  ],
  responses: readResponses('Services.', 'Catalog', pageHeaders),
  errors: ['not_found', 'rate_limit_exceeded'],
} as const satisfies ApiEndpoint;

export const listInstances = {
  ...reads,
  id: 'listInstances',
  operation: operations.list,
  isFrequent: true,
  path: '/services',
  summary: 'List instances of all services',
  description: 'Returns the instances that match all filters, sorted by name and id.',
  headers: lookupRequestHeaders,
  query: [
    ...instanceFilters,
    ...serviceFilters,
    'limit',
    'offset',
    'cursor',
    'consistency',
    'fields',
    ...longPollParameters,
  ],
  responses: readResponses('A page of instances.', 'ShownInstances', [...pageHeaders, ...visibilityHeaders]),
  errors: ['not_found', 'rate_limit_exceeded'],
  example: { status: 'serving', tag: ['core'], limit: 100 },
} as const satisfies ApiEndpoint;

export const getService = {
  ...reads,
  id: 'getService',
  operation: operations.instances,
  isFrequent: true,
  path: '/services/{name}',
  summary: 'Get a service',
  description:
    "Returns the instances that the caller's environment reaches: an object if there is one, and an array if there are several. With list=true, the result is always an array. Healthy instances come first. A filter that names an environment or an instance replaces that choice.",
  headers: lookupRequestHeaders,
  query: [...instanceFilters, 'list', 'consistency', 'fields', ...longPollParameters],
  responses: readResponses('One instance or several.', 'OneOrMoreInstances', lookupHeaders),
  errors: ['not_found', 'service_not_found', 'rate_limit_exceeded'],
  example: { fields: ['interfaces', 'status'] },
} as const satisfies ApiEndpoint;

export const getServiceInstances = {
  ...reads,
  id: 'getServiceInstances',
  operation: operations.instances,
  isFrequent: true,
  path: '/services/{name}/instances',
  summary: 'List the instances of a service',
  description:
    'Returns an inventory: an array with the instances of all standard environments, which is empty if there is none. Healthy instances come first. To find the instances to call, use GET /services/{name}?list=true.',
  headers: lookupRequestHeaders,
  query: [...instanceFilters, 'consistency', 'fields', ...longPollParameters],
  responses: readResponses('The instances.', 'ShownInstances', lookupHeaders),
  errors: ['not_found', 'rate_limit_exceeded'],
  example: { version: '^2.1' },
} as const satisfies ApiEndpoint;

export const getInstance = {
  ...reads,
  id: 'getInstance',
  operation: operations.instances,
  isFrequent: true,
  path: '/services/{name}/{id}',
  summary: 'Get an instance',
  description: 'Returns one instance.',
  query: ['datacenter', 'consistency', 'fields'],
  responses: readResponses('The instance.', 'ShownInstance', lookupHeaders),
  errors: ['not_found', 'service_not_found'],
} as const satisfies ApiEndpoint;

export const watch = {
  id: 'watch',
  operation: operations.watch,
  group: 'Discovery',
  method: 'GET',
  path: '/watch',
  prefixes: ['/v1'],
  summary: 'Watch for changes',
  description:
    'Sends each change as a Server-Sent Event, in the order of the revisions. No change is lost or sent twice: to resume at any member, send the id of the last event. A comment every 15 s keeps the connection open. An EventSource gets a retryable error as status 200 with a closed event, so that it connects again. datacenter can name a region that is not copied yet, but cannot be nearest.',
  query: [
    ...instanceFilters,
    ...serviceFilters,
    'from',
    'initial',
    'grouped',
    'cluster_events',
    'consul',
    'progress',
    'consistency',
  ],
  headers: ['Last-Event-ID'],
  responses: {
    200: {
      description:
        'registered, updated, status, deregistered, expired: a change. Its id is the revision. statuses: several changes of status, only with grouped=true. current: an instance of the current state. synced: the current state is complete. compacted: the history is not available; the current state follows and replaces what you know. If new_cluster is true, the registry lost its data, and running services may not have registered again yet. progress: no other change up to this id. cluster: an event of the registry itself, only with cluster_events=true. A resumed watch can repeat such an event, with the same number. closed: the stream ends, with the reason. Resume at any member.',
      headers: ['Cache-Control', 'X-Accel-Buffering'],
      content: {
        'text/event-stream': {
          schema: 'Text',
          events: {
            registered: 'WatchedInstance',
            updated: 'WatchedInstance',
            status: 'WatchedInstance',
            deregistered: 'WatchedInstance',
            expired: 'WatchedInstance',
            statuses: 'StatusGroup',
            current: 'CurrentInstance',
            synced: 'Position',
            compacted: 'Compacted',
            progress: 'Position',
            cluster: 'ClusterEvent',
            closed: 'Error',
          },
          example: 'id: 41\nevent: synced\ndata: {"revision":41}\n\n',
        },
      },
    },
  },
  errors: ['rate_limit_exceeded', 'service_unavailable'],
  example: { service: ['billing'], initial: true },
} as const satisfies ApiEndpoint;

export const getHistory = {
  ...reads,
  id: 'getHistory',
  operation: operations.history,
  path: '/history',
  prefixes: ['/v1'],
  summary: 'List past changes',
  description:
    'Returns the changes of the instances that match all filters, latest first, and how many there were over time. Pages reach back for 30 days by default. The counts cover only the recent changes, starting at begins_after and begins_at. datacenter cannot be nearest.',
  query: [
    ...instanceFilters,
    ...serviceFilters,
    'type',
    'failures',
    'since',
    'until',
    'before',
    'grouped',
    'cluster_events',
    'limit',
    'consistency',
    ...longPollParameters,
  ],
  responses: readResponses('A page of changes.', 'History', visibilityHeaders),
  errors: ['not_found', 'rate_limit_exceeded'],
  example: { service: ['billing'], grouped: true },
} as const satisfies ApiEndpoint;

export const why = {
  ...reads,
  id: 'why',
  operation: operations.why,
  path: '/why/{name}',
  prefixes: ['/v1'],
  summary: 'Explain why a service is down',
  description:
    'Explains the current or latest outage of a service from the history: when it began, the first evidence, what changed shortly before, and which services were affected. The explanation states only what was recorded. The service need not be registered any more.',
  query: ['at', 'environment', 'consistency'],
  responses: readResponses('The explanation.', 'Explanation'),
} as const satisfies ApiEndpoint;

export const search = {
  ...reads,
  id: 'search',
  operation: operations.search,
  path: '/search',
  prefixes: ['/v1'],
  summary: 'Search',
  description:
    'Finds services by name, instances by id, address or version, and tags, owners and regions. Missing services that others depend on are included. Exact matches come first, then services, tags, owners, regions and instances.',
  query: ['q', 'limit', 'consistency'],
  limit: searchLimit.default(defaultSearchLimit),
  responses: readResponses('The services, instances and values that contain the text.', 'SearchHits'),
  example: { q: 'billing' },
} as const satisfies ApiEndpoint;

export const findCapabilities = {
  ...reads,
  id: 'findCapabilities',
  operation: operations.capabilities,
  path: '/capabilities',
  prefixes: ['/v1'],
  summary: 'Find services by a task',
  description:
    'Ranks the services that are up by their names, descriptions, tags and tools, and returns one instance of each that the caller reaches.',
  headers: lookupRequestHeaders,
  query: ['task', 'interface', 'version', 'environment', 'limit', 'consistency'],
  limit: searchLimit.default(defaultCapabilityLimit),
  responses: readResponses('One instance of each service, best first.', 'ShownInstances', visibilityHeaders),
  example: { task: 'invoice' },
} as const satisfies ApiEndpoint;

export const getDependencyGraph = {
  ...reads,
  id: 'getDependencyGraph',
  operation: operations.dependencies,
  group: 'Dependencies',
  path: '/dependencies',
  prefixes: ['/v1'],
  summary: 'Get the dependency graph',
  description:
    'Returns the dependencies of all services, missing services, cycles, and the order in which to start them. With environment, it has the services as the callers in that environment find them.',
  query: ['environment', 'consistency'],
  responses: readResponses('The graph.', 'DependencyGraph'),
} as const satisfies ApiEndpoint;

export const getDependencies = {
  ...reads,
  id: 'getDependencies',
  operation: operations.dependencies,
  group: 'Dependencies',
  path: '/services/{name}/dependencies',
  summary: 'List the dependencies of a service',
  description: 'Returns the status of each dependency, and whether all of them are up.',
  query: ['environment', 'consistency', 'transitive'],
  responses: readResponses('The dependencies.', 'Dependencies'),
  errors: ['service_not_found'],
  example: { transitive: true },
} as const satisfies ApiEndpoint;

export const getDependents = {
  ...getDependencies,
  id: 'getDependents',
  path: '/services/{name}/dependents',
  summary: 'List the services that depend on a service',
  description: 'Returns the status of each of them.',
  responses: readResponses('The services that depend on it.', 'Dependents'),
} as const satisfies ApiEndpoint;

export const getOverview = {
  ...reads,
  id: 'getOverview',
  operation: operations.overview,
  path: '/overview',
  prefixes: ['/v1'],
  summary: 'Get what needs attention',
  description:
    'Returns how many services and instances are registered, and the services that need attention, worst first. With long polling, it responds at most once a second. With environment, it covers only that environment, and the services that it borrows or shares.',
  query: ['environment', 'consistency', ...longPollParameters],
  responses: readResponses('The overview.', 'Overview'),
  errors: ['rate_limit_exceeded'],
} as const satisfies ApiEndpoint;

export const listNodes = {
  ...reads,
  id: 'listNodes',
  operation: operations.list,
  path: '/nodes',
  prefixes: ['/v1'],
  summary: 'List the nodes',
  description: 'Returns the hosts with an agent and the external nodes, sorted by name.',
  query: ['consistency'],
  responses: readResponses('The nodes.', 'Nodes', lookupHeaders),
  errors: [],
} as const satisfies ApiEndpoint;

export const getPrometheusTargets = {
  ...reads,
  id: 'getPrometheusTargets',
  operation: operations.list,
  path: '/sd/prometheus',
  prefixes: ['/v1'],
  summary: 'List targets for Prometheus',
  description: `Use this URL in http_sd_configs. Each instance with a REST interface is a target. Its labels are __meta_manifest_service, _instance_id, _version, _status, _environment, _region, _owner, _datacenter (only for the copy of an instance in another region), _leader (only for the leader of a service), _tags (with a comma before and after each tag) and _metadata_KEY (characters other than letters, digits and _ become _). To change the scheme and path of the metrics, set ${scrapeKeys.scheme} and ${scrapeKeys.path} in the metadata. If the registry cannot confirm the list, it responds with a stale read. With consistency=linearizable it responds with 503 instead, and Prometheus keeps its targets.`,
  query: [...instanceFilters, ...serviceFilters, 'consistency'],
  responses: readResponses('The targets.', 'PrometheusTargets', lookupHeaders),
  errors: ['not_found'],
  example: { environment: 'production' },
} as const satisfies ApiEndpoint;
