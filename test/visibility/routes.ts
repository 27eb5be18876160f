/** Makes a request for each entry in the tables of REST, Consul's API, gRPC and MCP, and for DNS and xDS. */

import { consulRoutes } from '../../src/server/api/consul/routes.ts';
import { tools } from '../../src/server/api/mcp/tools.ts';
import { mcpRegistryRoutes } from '../../src/server/api/mcp-registry/routes.ts';
import { type Operation, operations } from '../../src/server/api/operations.ts';
import type { ApiEndpoint } from '../../src/server/api/rest/contract/endpoint.ts';
import { agentService } from '../../src/shared/replicated/nodes/nodes.ts';
import { claimId, endpoints, messageFor, methods } from '../server/api/all-operations.ts';
import { edns, queryOf } from '../server/api/dns/dns-member.ts';
import { RawXdsStream } from '../server/api/xds/xds-client.ts';
import {
  type Answer,
  bearer,
  type Entrance,
  type GrpcMethod,
  type HttpRequest,
  sendDns,
  sendGrpc,
  sendHttp,
} from './channels.ts';
import { unordered } from './comparable.ts';
import { region } from './history.ts';
import { type EntranceName, entrances } from './site.ts';
import type { Topic } from './topics.ts';

export interface Probe {
  /** Everything that the request says. A response may repeat these words. */
  readonly text: string;
  /** The service that the request looks up by its name. */
  readonly service?: string | undefined;
  /** Whether a parameter asks for a report, although the operation is none. */
  readonly asksForReport?: boolean;
  /** The request reads the services of this agent. */
  readonly agent?: string | undefined;
  send(entrance: Entrance, token: string): Promise<Answer>;
}

export interface Route {
  readonly title: string;
  readonly operation: Operation;
  readonly entrances: readonly EntranceName[];
  /** The header that tells a limited reader that this list is filtered. */
  readonly filterHeader?: string | undefined;
  /** The route returns every environment to a caller that is no limited reader. */
  readonly showsAllEnvironments?: boolean;
  /** Selects the part of a body that must be equal in both clusters. */
  readonly lookedUp?: ((body: Answer['body']) => unknown) | undefined;
  probe(topic: Topic): Probe;
}

const only = (query: Topic['query'], names: readonly string[]) =>
  Object.fromEntries(Object.entries(query).filter(([name]) => names.includes(name)));

function overHttp(request: HttpRequest, more: Partial<Probe> = {}): Probe {
  return { text: JSON.stringify(request), send: (entrance, token) => sendHttp(entrance, token, request), ...more };
}

/** A valid write about the topic's instance, in each protocol's words. */
function fieldsOf({ life: { name, id, environment } }: Topic) {
  const [key, metadata] = [{ name, id }, { environment: 'staging' }];
  const registration = { ...key, version: '1.0.0', interfaces: { CLI: 'run' }, metadata };
  return { key, registration, report: { caller: { ...key, environment }, instances: [] } };
}

function restRoute(endpoint: ApiEndpoint): Route {
  const { id, method, operation, prefixes, body } = endpoint;
  const isOfMembers = ['admin', 'backup'].includes(operation.right) || operation === operations.serviceMetrics;
  return {
    title: `REST ${method} ${endpoint.path}`,
    operation,
    entrances: isOfMembers ? ['member'] : entrances,
    filterHeader: id === 'listInstances' ? 'x-manifest-filtered' : undefined,
    showsAllEnvironments: id === 'getInstance' || id === 'listNodes',
    probe(topic) {
      const { life, node } = topic;
      const required = { search: { q: life.colour }, findCapabilities: { task: 'invoices' } }[id];
      const query = { ...only(topic.query, endpoint.query ?? []), ...required } as Topic['query'];
      const path = endpoint.path
        .replace('{name}', life.name)
        .replace('{node}', node)
        .replace('claims/{id}', `claims/${claimId}`)
        .replace(/\{\w+\}/, life.id);
      const { key, registration, report } = fieldsOf(topic);
      const bodies = {
        registerInstance: registration,
        heartbeat: key,
        heartbeats: { instances: [key] },
        reportCalls: report,
      };
      const sent = bodies[id as keyof typeof bodies] ?? (body?.required ? body.example : undefined);
      const implied = id === 'listNodes' ? agentService : undefined;
      return overHttp(
        { method, path: `${prefixes[0]}${path}?${new URLSearchParams(query)}`, body: sent },
        {
          service: endpoint.path.startsWith('/services/{name}') ? life.name : (implied ?? query.service),
          asksForReport: 'cluster_events' in query || 'hash' in query,
        },
      );
    },
  };
}

/** These filters have the same name and type in REST and gRPC. */
const plainFilters = [
  'environment',
  'include_environment',
  'dependency',
  'instance_id',
  'version',
  'source',
  'datacenter',
];

export function grpcFilterOf(query: Topic['query']): object {
  const { tag, service, name, leader } = query;
  const lists = { ...(tag && { tags: [tag] }), ...(service && { services: [service] }) };
  return { ...only(query, plainFilters), ...lists, name_prefix: name, ...(leader && { leader: true }) };
}

const getService = methods.find(({ id }) => id === 'GetService') as GrpcMethod;

function grpcRoute(method: GrpcMethod): Route {
  const { id, operation } = method;
  return {
    title: `gRPC ${method.path}`,
    operation,
    entrances: ['member'],
    probe(topic) {
      const { key, registration } = fieldsOf(topic);
      const { service, name: _prefix, ...ofOneService } = topic.query;
      const filter = grpcFilterOf(ofOneService);
      const asksForReport =
        (id === 'GetHistory' && 'cluster_events' in topic.query) || (id === 'Status' && 'hash' in topic.query);
      const own = {
        Register: registration,
        SetNodeMaintenance: { node: topic.node },
        GetService: { filter },
        GetServices: { lookups: [{ name: key.name, filter }] },
        ListServices: { filter: grpcFilterOf(topic.query), limit: Number(topic.query.limit ?? 0) },
        GetHistory: { filter: grpcFilterOf(topic.query), cluster_events: asksForReport },
        FindCapabilities: { task: 'invoices', filter: only(topic.query, ['environment', 'version']) },
        Status: { state_hash: asksForReport },
      }[id];
      const message = { ...messageFor(id, key), ...own };
      return {
        text: JSON.stringify(message),
        service: { GetService: key.name, GetServices: key.name, ListServices: service, GetHistory: service }[id],
        asksForReport,
        async send({ grpc }, token) {
          const answer = await sendGrpc(grpc as NonNullable<typeof grpc>, token, method, message);
          // A batch has the instances of each lookup as bytes.
          for (const result of id === 'GetServices' ? (answer.body?.results ?? []) : []) {
            result.instances = getService.responseDeserialize(Buffer.from(result.instances)).instances;
          }
          return answer;
        },
      };
    },
  };
}

/**
 * An instance that has moved keeps its place in the lists of all nodes. A prepared query begins with a random instance,
 * and without one it repeats the name that it has tried first.
 */
function inAnyOrder(body: Answer['body']): unknown {
  if (!body.Nodes) return unordered(body);
  return { ...body, Nodes: unordered(body.Nodes), Service: body.Nodes.length > 0 && body.Service };
}

/** These writes claim the ids of the topic's instance for the service that the viewer may write. */
function consulBodyOf(path: string, { life, node, random }: Topic): unknown {
  const [Service, Node] = [{ ID: life.id, Port: 80, Meta: { environment: 'staging' } }, life.node ?? life.address];
  const check = { CheckID: `alive-${life.id}`, Name: 'alive', TTL: '1h' };
  const host = { name: node, address: '10.9.0.2', meta: {}, version: '1.0.0' };
  return {
    '/agent/service/register': {
      ...Service,
      Name: 'web',
      ...(random.chance(0.5) && { ID: 'other', Check: check }),
    },
    '/agent/check/register': { ...check, ServiceID: life.id },
    '/agent/check/update/*': { Status: 'passing' },
    '/agent/hosted': { node: host, service: { ...Service, Name: 'web' }, checks: [] },
    '/agent/hosted/results': {
      node: host,
      instances: [{ name: life.name, id: life.id, lease_id: 1, results: [] }],
    },
    '/catalog/register': { Node, Address: '10.9.0.2', Service: { ...Service, Service: 'web' } },
    '/agent/batch/native': [{ name: life.name, id: life.id, version: '1.0.0', interfaces: { TCP: '10.9.0.2:80' } }],
    '/agent/batch/consul': [{ ...Service, Name: 'web' }],
    '/catalog/import': {
      instances: [{ node: host, service: { ...Service, Name: 'web' }, maintenance: null, is_node_down: false }],
      dry_run: false,
    },
    '/catalog/deregister': { Node, ...(random.chance(0.5) && { ServiceID: life.id }) },
    '/txn': [{ KV: { Verb: 'get', Key: 'a' } }],
  }[path];
}

function consulRoute({ method, path, operation }: { method: string; path: string; operation: Operation }): Route {
  const ofService = /^\/(health\/(service|checks)|catalog\/service|query|agent\/health\/service\/name)\//.test(path);
  const isOfAgent = path.startsWith('/agent/') && operation !== operations.status && operation !== operations.directory;
  return {
    title: `Consul ${method} ${path}`,
    operation,
    lookedUp: /execute|state|nodes/.test(path) ? inAnyOrder : undefined,
    // The agent serves these paths from its own state.
    entrances: path.startsWith('/agent/') ? ['member'] : ['member', 'agent'],
    filterHeader: ['/catalog/services', '/catalog/nodes'].includes(path)
      ? 'x-consul-results-filtered-by-acls'
      : undefined,
    showsAllEnvironments: isOfAgent,
    probe(topic) {
      const { life, node, labels, random } = topic;
      const { datacenter, consistency } = topic.query;
      const rests: readonly (readonly [RegExp, string])[] = [
        [/^\/query/, [...labels.filter((label) => label !== life.colour && label !== 'v1'), life.name].join('.')],
        [/node|force-leave/, node],
        [/state/, random.pick(['any', 'passing', 'critical'])],
        [/^\/agent\/check/, `alive-${life.id}`],
        [/^\/session/, '00000000-0000-0000-0000-000000000000'],
      ];
      const rest = rests.find(([pattern]) => pattern.test(path))?.[1] ?? (ofService ? life.name : life.id);
      const query = new URLSearchParams(ofService ? labels.map((label): [string, string] => ['tag', label]) : []);
      if (isOfAgent) query.set('agent', life.node ?? life.address);
      if (path.includes('maintenance')) query.set('enable', 'true');
      if (operation === operations.listing && datacenter && datacenter !== '*') query.set('dc', datacenter);
      if (consistency) query.set('stale', '');
      if (path.startsWith('/health/service') && random.chance(0.3))
        query.set('filter', `"${life.colour}" in Service.Tags`);
      const request = {
        method,
        path: `/v1${path.replace(/\*|\{name\}/, rest)}?${query}`,
        body: consulBodyOf(path, topic),
      };
      const agent = (method === 'GET' && query.get('agent')) || undefined;
      // Consul's API has no service `manifest-agent`, so everybody gets an empty list for that name.
      const isNamed = ofService && !isOfAgent && life.kind !== 'node';
      return overHttp(request, { service: isNamed ? life.name : undefined, agent });
    },
  };
}

function mcpRegistryRoute({ method, path, operation }: { method: string; path: string; operation: Operation }): Route {
  return {
    title: `MCP registry ${method} ${path}`,
    operation,
    entrances,
    probe: ({ life: { name } }) =>
      overHttp(
        { method, path: path.replace('{name}', `manifest%2F${name}`).replace('{version}', 'latest') },
        { service: method === 'GET' && path.includes('{name}') ? name : undefined },
      ),
  };
}

/** The tools that are lookups. All others are reports. */
const lookupTools: Readonly<Record<string, Pick<Route, 'operation' | 'lookedUp' | 'showsAllEnvironments'>>> = {
  find_capability: { operation: operations.capabilities, lookedUp: (body) => body.services },
  get_service: { operation: operations.instances, lookedUp: (body) => body.instances },
  wait_for: { operation: operations.instances, lookedUp: ({ similar_service: _, ...others }) => others },
  list_changes: { operation: operations.history, lookedUp: (body) => body.changes },
  list_services: {
    operation: operations.list,
    showsAllEnvironments: true,
    lookedUp: (body) =>
      body.services?.flatMap(({ service, status }: Answer['body']) => (status === 'missing' ? [] : service)).sort(),
  },
};

/** Returns the result of a tool as the body. A refusal, and a tool that the caller is not offered, get the status 403. */
function overMcp(method: string, params: object, service?: string): Probe {
  const request = { method: 'POST', path: '/mcp', body: { jsonrpc: '2.0', id: 1, method, params } };
  const send: Probe['send'] = async (entrance, token) => {
    const answer = await sendHttp(entrance, token, request);
    const { result, error } = answer.body;
    const body =
      result?.structuredContent ?? (result?.contents ? JSON.parse(result.contents[0].text) : (result ?? error));
    const isRefused = body?.error === 'forbidden' || /^Unknown tool|^The token/.test(error?.message ?? '');
    return { ...answer, status: isRefused ? 403 : error || result?.isError ? 404 : answer.status, body };
  };
  return overHttp(request, { service, send });
}

const toolRoutes = tools.map(
  ({ definition: { name, inputSchema } }): Route => ({
    title: `MCP ${name}`,
    entrances,
    ...(lookupTools[name] ?? { operation: operations.overview }),
    probe({ life, query }) {
      const known = { ...only(query, ['environment', 'version']), task: 'invoices', timeout_seconds: 0 };
      const service = inputSchema.required?.includes('service') ? life.name : query.service;
      const offered = Object.entries({ ...known, service, datacenter: query.datacenter && region });
      const input = Object.fromEntries(offered.filter(([key]) => key in (inputSchema.properties ?? {})));
      return overMcp('tools/call', { name, arguments: input }, input.service as string | undefined);
    },
  }),
);

const resourceRoutes: readonly Route[] = [
  {
    title: 'MCP resources/read',
    entrances,
    operation: operations.instances,
    lookedUp: (body) => body.instances,
    probe: ({ life: { name } }) => overMcp('resources/read', { uri: `manifest://services/${name}` }, name),
  },
  ...['resources/list', 'tools/list'].map((method) => ({
    title: `MCP ${method}`,
    entrances,
    operation: operations.mcpMessage,
    showsAllEnvironments: true,
    probe: () => overMcp(method, {}),
  })),
];

const dnsQuestions: Readonly<Record<string, (topic: Topic) => readonly [name: string, type: string]>> = {
  service: ({ life, labels, query }) => [
    [...labels, life.name, 'service', ...(query.datacenter ? [region] : []), 'manifest'].join('.'),
    'A',
  ],
  SRV: ({ life, labels }) => [['_grpc._tcp', ...labels, life.name, 'service.consul'].join('.'), 'SRV'],
  query: ({ life, labels }) => [[...labels, life.name, 'query.consul'].join('.'), 'A'],
  instance: ({ life }) => [`${life.id}.${life.name}.instance.manifest`, 'A'],
  node: ({ node }) => [`${node}.node.manifest`, 'A'],
  reverse: ({ life }) => [`${life.address.split('.').reverse().join('.')}.in-addr.arpa`, 'PTR'],
};

const dnsRoutes = Object.entries(dnsQuestions).map(
  ([kind, questionOf]): Route => ({
    title: `DNS ${kind}`,
    operation: operations.listing,
    entrances: ['member', 'agent'],
    showsAllEnvironments: kind === 'instance',
    probe(topic) {
      const [name, type] = questionOf(topic);
      const query = queryOf(name, type, { additionals: [edns()] });
      const request = { method: 'GET', path: `/v1/dns-query?dns=${query.toString('base64url')}` };
      return {
        text: name,
        send: (entrance, token) =>
          entrance.dnsPort ? sendDns(entrance.dnsPort, query) : sendHttp(entrance, token, request),
      };
    },
  }),
);

export function openXds({ xds }: Entrance, token: string): RawXdsStream {
  return new RawXdsStream(xds as NonNullable<typeof xds>, {}, bearer(token));
}

const xdsRoutes = (['listener', 'cluster', 'assignment'] as const).map(
  (type): Route => ({
    title: `xDS ${type}`,
    operation: operations.follow,
    entrances: ['member', 'gateway'],
    probe({ life, labels }) {
      const name = [...labels, life.name].join('.');
      return {
        text: name,
        async send(entrance, token) {
          const xds = openXds(entrance, token).ask(type, [name]);
          const response = await xds.next().catch(() => null);
          if (!response) throw new Error(`The xDS stream for ${name} has ended: ${(await xds.end()).message}`);
          xds.stream.end();
          await xds.end();
          return { status: 200, headers: {}, body: response.messages };
        },
      };
    },
  }),
);

const ofConsul = consulRoutes({
  nodeId: '',
  datacenter: 'dc1',
  consulIds: 'agent',
  service: null as never,
  keys: null as never,
}).map(({ endpoint }) => endpoint);
/** The other routes refuse a path that Manifest does not support, or that lacks its name. */
const isServed = ({ path, operation }: (typeof ofConsul)[number]) =>
  operation !== operations.describe && (path === '/query' || !ofConsul.some((other) => other.path === `${path}/*`));

/** `watches.ts` has the watches of REST and gRPC. */
export const routes: readonly Route[] = [
  ...endpoints.map(restRoute),
  ...methods.map(grpcRoute),
  ...ofConsul.filter(isServed).map(consulRoute),
  ...mcpRegistryRoutes.map(({ endpoint }) => mcpRegistryRoute(endpoint)),
  ...toolRoutes,
  ...resourceRoutes,
  ...dnsRoutes,
  ...xdsRoutes,
].filter(({ operation }) => operation !== operations.watch);
