import { isIP } from 'node:net';
import { posix } from 'node:path';
import { andThen, type Eventually } from '../../../shared/base/eventually.ts';
import { formatList } from '../../../shared/base/text/formats.ts';
import {
  agentHealthResponse,
  consulVersion,
  defaultReason,
  initialCoordinate,
  unknown,
} from '../../../shared/consul/agent-api.ts';
import { batchLimits, batchPaths, type StoredService } from '../../../shared/consul/apply-batches.ts';
import { parseCatalogRegistration, parseCatalogRemoval } from '../../../shared/consul/catalog-requests.ts';
import { parseCheck, parseCheckUpdate, parseService } from '../../../shared/consul/definitions.ts';
import { importPath, parseImportRequest } from '../../../shared/consul/import-requests.ts';
import { scopeOfService } from '../../../shared/consul/members-alias.ts';
import { isViaAgent } from '../../../shared/listeners/agent-protocol.ts';
import type { ListingScope } from '../../../shared/model/consul/compat-service.ts';
import { parseConfirmation, parseHostedInstance } from '../../../shared/model/nodes/hosted-request.ts';
import type { ClusterStatus, ListedMember } from '../../../shared/model/service.ts';
import type { CheckResult } from '../../../shared/replicated/checks/checks.ts';
import { consulKey, keyOfNode } from '../../../shared/replicated/consul/compat.ts';
import { hashOf } from '../../../shared/replicated/consul/node-instance-key.ts';
import { nearestDatacenter } from '../../../shared/replicated/datacenters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { CompatOptions } from '../api-options.ts';
import type { EndpointSpec, RestReply, RestRequest, ServedRoute } from '../http/route.ts';
import { type Operation, operations } from '../operations.ts';
import { defaultAddressOf, parseOwnService } from './default-address.ts';
import { onFastPath } from './fast-path.ts';
import { type ConsulSelection, type Form, forms } from './forms.ts';
import { guarded, partsOf, redirectUnnormalizedRead, refuseUnnormalizedWrite } from './guards.ts';
import { reachingInstancesOfProxy } from './instances-of-proxy.ts';
import { keyRoutes } from './keys/routes.ts';
import { sessionRoutes } from './keys/session-routes.ts';
import { listMembers, serverOf } from './members.ts';
import { addressOf, autopilotHealthOf, raftConfigurationOf } from './operator.ts';
import { ownNodeOf, scopeOfShownNode } from './own-node.ts';
import { executeQuery } from './prepared-query.ts';
import { askedDatacenter, datacentersOf, readListing, refuseMembersOfOtherRegion } from './regions.ts';
import { flagOf, parseHostedNode, prepare, resolveAgent, restOfPath, sendError, valuesOf } from './requests.ts';
import { viewOf } from './views.ts';

/** The first segments of Consul's paths. Manifest's own `/v1/health` and `/v1/catalog` do not collide, because they end there. */
const areas = [
  'acl',
  'agent',
  'catalog',
  'config',
  'connect',
  'coordinate',
  'discovery-chain',
  'event',
  'health',
  'internal',
  'kv',
  'namespace',
  'operator',
  'partition',
  'peering',
  'query',
  'session',
  'status',
];

/** Consul's paths that have only one segment. */
export const shortPaths: readonly string[] = [
  'config',
  'exported-services',
  'imported-services',
  'namespace',
  'namespaces',
  'partition',
  'partitions',
  'peerings',
  'query',
  'txn',
];

const methods = ['GET', 'PUT', 'POST', 'DELETE'] as const;

function route(
  method: EndpointSpec['method'],
  path: string,
  operation: Operation,
  handle: ServedRoute['handle'],
): ServedRoute {
  const query = operation === operations.listing ? ['index'] : [];
  return { endpoint: { method, path, prefixes: ['/v1'], operation, query }, prepare, sendError, handle };
}

/** Consul's API for discovery (docs/consul.md). @param options is absent in a gateway, which refuses all these paths */
export function consulRoutes(options: CompatOptions | undefined): ServedRoute[] {
  const groups = [readRoutes, agentRoutes, clusterRoutes, keyRoutes, sessionRoutes];
  const served = options
    ? groups
        .flatMap((routesOf) => routesOf(options))
        .map((each) => reachingInstancesOfProxy(guarded(each, options), options))
        .map(onFastPath)
        .flatMap(withEmptyRest)
    : [];
  const message = options
    ? "Manifest does not support this endpoint. It serves only Consul's API for services, their checks, the catalog, health, keys and sessions. See docs/consul.md."
    : "A gateway does not have Consul's API. Send the request to a member.";
  const others = [
    ...new Set([
      ...areas.map((area) => `/${area}/*`),
      ...shortPaths.map((path) => `/${path}`),
      ...served.map(({ endpoint }) => endpoint.path),
    ]),
  ];
  const refusals = others.flatMap((path) => {
    const allowed = served.filter(({ endpoint }) => endpoint.path === path).map(({ endpoint }) => endpoint.method);
    const isWrongMethod = allowed.length > 0 && path !== '/query';
    const refuse = ({ method, url }: RestRequest, reply: RestReply) => {
      refuseUnnormalizedWrite(method, partsOf(url).path);
      if (!isWrongMethod) throw new RegistryError('not_found', message);
      reply.header('allow', allowed.join(', '));
      throw new RegistryError(
        'method_not_allowed',
        `method ${method} not allowed. Use ${formatList(allowed, { word: 'or' })}.`,
      );
    };
    const unserved = path.endsWith('{name}') ? [] : methods.filter((method) => !allowed.includes(method));
    // `prepare` refuses the request before its body is parsed, because the body need not be JSON.
    return unserved.map((method) => ({ ...route(method, path, operations.describe, refuse), prepare: refuse }));
  });
  return [...served, ...refusals];
}

/**
 * Redirects a read and refuses a write of a path such as `//v1/kv/a`, which matches no route. Consul's clients would take
 * a 404 for an empty result.
 * @returns whether it has responded
 */
export function handleMisspelledConsulPath(request: Pick<RestRequest, 'method' | 'url'>, reply: RestReply): boolean {
  const { path } = partsOf(request.url);
  const [, version, first = ''] = posix.normalize(path).split('/');
  if (version !== 'v1' || ![...areas, ...shortPaths].includes(first)) return false;
  refuseUnnormalizedWrite(request.method, path);
  return redirectUnnormalizedRead(request, reply);
}

/** The router drops a slash at the end, so a wildcard does not match an empty name. The second route handles that case. */
function withEmptyRest(served: ServedRoute): ServedRoute[] {
  const { endpoint } = served;
  if (!endpoint.path.endsWith('/*')) return [served];
  return [served, { ...served, endpoint: { ...endpoint, path: endpoint.path.slice(0, -2) } }];
}

function sendJson(reply: RestReply, body: unknown): void {
  reply.type('application/json').send(Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body)));
}

/** Returns the first service in a body of `agent/services`, with the hash of its content. */
function parseHashedService(body: Buffer): { readonly ContentHash: string } | undefined {
  const [service] = Object.values<Readonly<Record<string, unknown>>>(JSON.parse(String(body)));
  if (!service) return undefined;
  // A new result of a check raises the indexes, but changes nothing in the service.
  const { CreateIndex: _created, ModifyIndex: _modified, ...content } = service;
  return { ...service, ContentHash: hashOf(JSON.stringify(content)) };
}

function readRoutes(options: CompatOptions): ServedRoute[] {
  const { datacenter } = options;
  const list = <T>(
    request: RestRequest,
    reply: RestReply,
    scope: ListingScope,
    form: Form<T>,
    own?: Partial<ConsulSelection>,
    isKnown?: (body: Buffer) => boolean,
  ): Eventually<Buffer> => {
    const [filter = ''] = valuesOf(request, 'filter');
    const nodeMeta = valuesOf(request, 'node-meta');
    const asked = scope.of === 'agent' ? undefined : askedDatacenter(request, options);
    const isNearest = asked === nearestDatacenter || undefined;
    const [named] = valuesOf(request, 'near');
    const near = named === '_agent' ? defaultAddressOf(request, options) : named?.toLowerCase();
    const isForHostAgent = (scope.of === 'agent' && parseHostedNode(request) !== undefined) || undefined;
    const view = viewOf(form, { datacenter, isNearest, isForHostAgent, near, filter, nodeMeta, ...own });
    const inRegions = asked === undefined || scope.of === 'agent' ? scope : { ...scope, datacenter: asked };
    return andThen(readListing(request, reply, options, inRegions, view, isKnown), ({ body }) => body);
  };
  const read = (path: string, bodyOf: (request: RestRequest, reply: RestReply) => Eventually<Buffer>) =>
    route('GET', path, operations.listing, (request, reply) =>
      andThen(bodyOf(request, reply), (body) => sendJson(reply, body)),
    );
  const ofService = <T>(path: string, form: Form<T>, hasTags = true) =>
    [`${path}/{name}`, `${path}/*`].map((each) =>
      read(each, (request, reply) => {
        const name = restOfPath(request, 'service name');
        const own = { name, tags: hasTags ? valuesOf(request, 'tag') : [], isPassing: flagOf(request, 'passing') };
        return list(request, reply, { ...scopeOfService(name), hidesStatus: form.hidesStatus }, form, own);
      }),
    );
  const ofNode = <T>(path: string, form: Form<T>) =>
    read(`${path}/*`, (request, reply) => {
      const [node, asked] = [restOfPath(request, 'node name'), askedDatacenter(request, options)];
      if (asked === undefined && options.service.hasNode(node))
        return list(request, reply, { of: 'indexed', key: keyOfNode(node) }, form, { node, state: 'any' });
      const ownNode = ownNodeOf(request, options, node);
      return list(request, reply, scopeOfShownNode(node, ownNode), form, { node, ownNode, state: 'any' });
    });
  const ofAgent = (request: RestRequest, id?: string): ListingScope => ({
    of: 'agent',
    key: consulKey(resolveAgent(request, options), id === undefined ? undefined : 'service', id),
  });
  // Reads of events and prepared queries are always empty. They block nevertheless, or a client would repeat them without a pause.
  const nothing = (request: RestRequest, reply: RestReply) =>
    list(request, reply, { of: 'service', name: '' }, forms.checks);
  return [
    ...ofService('/health/service', forms.health),
    ...ofService('/health/checks', forms.checks, false),
    ...ofService('/catalog/service', forms.catalog),
    read('/health/state/*', (request, reply) =>
      list(request, reply, { of: 'everything' }, forms.state, { state: restOfPath(request, 'check state') }),
    ),
    read('/catalog/services', (request, reply) => list(request, reply, { of: 'registrations' }, forms.names)),
    read('/catalog/nodes', (request, reply) => list(request, reply, { of: 'registrations' }, forms.nodes)),
    ofNode('/catalog/node', forms.node),
    ofNode('/catalog/node-services', forms.nodeServices),
    ofNode('/health/node', forms.state),
    ...(['name', 'id'] as const).map((by) =>
      route('GET', `/agent/health/service/${by}/*`, operations.listing, async (request, reply) => {
        const wanted = restOfPath(request, `service ${by}`);
        const [id, name] = by === 'id' ? [wanted, undefined] : [undefined, wanted];
        const own = { name, filter: '', nodeMeta: [] };
        const found = await list(request, reply, ofAgent(request, id), forms.agentHealth, own);
        const wish = { format: valuesOf(request, 'format')[0], accept: request.headers.accept };
        const { status, headers, body } = agentHealthResponse(by, wanted, JSON.parse(String(found)), wish);
        for (const [header, value] of Object.entries(headers)) reply.header(header, value);
        reply.status(status).send(Buffer.from(body));
      }),
    ),
    read('/agent/services', (request, reply) => list(request, reply, ofAgent(request), forms.agentServices)),
    read('/agent/checks', (request, reply) => list(request, reply, ofAgent(request), forms.agentChecks)),
    route('GET', '/agent/service/*', operations.listing, async (request, reply) => {
      const id = restOfPath(request, 'service ID');
      const [hash] = valuesOf(request, 'hash');
      const isKnown = hash ? (body: Buffer) => parseHashedService(body)?.ContentHash === hash : undefined;
      const found = await list(request, reply, ofAgent(request, id), forms.agentServices, {}, isKnown);
      const service = parseHashedService(found);
      if (!service) throw unknown('service', id);
      sendJson(reply.header('x-consul-contenthash', service.ContentHash), service);
    }),
    ...['/event/list', '/query'].map((path) => read(path, nothing)),
    read('/query/{name}/execute', (request, reply) => executeQuery(request, reply, options)),
  ];
}

function agentRoutes(options: CompatOptions): ServedRoute[] {
  const write = <In extends { readonly agent: string }>(
    path: string,
    operation: Operation<In, void>,
    inputOf: (request: RestRequest, agent: string) => Eventually<Omit<In, 'agent'>>,
  ) =>
    route('PUT', `/agent/${path}`, operation, async (request, reply) => {
      const agent = resolveAgent(request, options);
      await request.call.run(operation, { ...(await inputOf(request, agent)), agent } as In);
      reply.send();
    });
  const update = (path: string, resultOf: (request: RestRequest) => CheckResult) =>
    write(`check/${path}/*`, operations.updateConsulCheck, (request) => ({
      id: restOfPath(request, 'check ID'),
      result: resultOf(request),
    }));
  return [
    write('service/register', operations.registerConsulService, async (request, agent) => ({
      service: await parseOwnService(request, agent, options),
      keepsChecks: !flagOf(request, 'replace-existing-checks'),
    })),
    ...hostedRoutes(options),
    ...bulkRoutes(options),
    write('service/deregister/*', operations.deregisterConsulService, (request) => ({
      id: restOfPath(request, 'service ID'),
    })),
    write('service/maintenance/*', operations.drainConsulService, (request) => {
      if (!valuesOf(request, 'enable')[0])
        throw new RegistryError('invalid_parameter', 'Missing value for enable. Use true or false.');
      const reason = flagOf(request, 'enable') ? valuesOf(request, 'reason')[0] || defaultReason : null;
      return { id: restOfPath(request, 'service ID'), reason, force: flagOf(request, 'force') };
    }),
    write('check/register', operations.registerConsulCheck, ({ body }) => parseCheck(body)),
    write('check/deregister/*', operations.deregisterConsulCheck, (request) => ({
      id: restOfPath(request, 'check ID'),
    })),
    update('update', ({ body }) => parseCheckUpdate(body)),
    ...Object.entries({ pass: 'passing', warn: 'warning', fail: 'critical' } as const).map(([path, status]) =>
      update(path, (request) => ({ status, output: valuesOf(request, 'note')[0] ?? '' })),
    ),
    route('PUT', '/agent/force-leave/*', operations.deregisterConsulNode, async (request, reply) => {
      const agent = restOfPath(request, 'node name').toLowerCase();
      await request.call.run(operations.deregisterConsulNode, { agent, serviceId: '', checkId: '', mustBeDead: true });
      reply.send();
    }),
    route('PUT', '/catalog/register', operations.registerConsulService, async (request, reply) => {
      const input = parseCatalogRegistration(request.body);
      requireDatacenter(request, input.datacenter, options);
      await request.call.run(operations.registerConsulService, input);
      sendJson(reply, true);
    }),
    route('PUT', '/catalog/deregister', operations.deregisterConsulNode, async (request, reply) => {
      const { datacenter, ...input } = parseCatalogRemoval(request.body);
      requireDatacenter(request, datacenter, options);
      await request.call.run(operations.deregisterConsulNode, input);
      sendJson(reply, true);
    }),
  ];
}

/** Consul has no such routes. Only the commands `import consul` and `apply` call them. */
function bulkRoutes(options: CompatOptions): ServedRoute[] {
  const { importConsulServices, register, registerConsulService } = operations;
  const bulk = (path: string, operation: Operation, resultOf: (request: RestRequest) => Eventually<unknown>) =>
    route('PUT', path, operation, async (request, reply) => {
      // A host agent would have to give each registration its environment, or to keep it registered itself.
      if (isViaAgent(request.headers.via ?? ''))
        throw new RegistryError('not_found', 'A host agent takes no batches. Send the request to a member.');
      sendJson(reply, await resultOf(request));
    });
  return [
    bulk(importPath, importConsulServices, ({ call, body }) =>
      call.run(importConsulServices, parseImportRequest(body)),
    ),
    bulk(batchPaths.native, register, (request) =>
      runEach(request, async (body) => {
        const { result, warnings } = await request.call.run(register, body);
        return warnings.length > 0 ? { ...result, warnings } : result;
      }),
    ),
    bulk(batchPaths.consul, registerConsulService, (request) =>
      runEach(request, async (body): Promise<StoredService> => {
        const agent = resolveAgent(request, options);
        const service = parseService(body, agent, defaultAddressOf(request, options));
        await request.call.run(registerConsulService, { agent, service, keepsChecks: false });
        // Only the lease shows whether the registration has changed anything.
        const stored = await options.service.find(consulKey(agent, 'service', service.id), {});
        const isOwn = stored?.registration.compat?.consul.name === service.name;
        return isOwn ? { name: stored.registration.name, lease_id: stored.leaseId } : {};
      }),
    ),
  ];
}

/** Runs the writes of a batch together, so that they share their writes to the disk. A write that fails yields `null`. */
function runEach({ body, headers }: RestRequest, write: (body: unknown) => Promise<unknown>): Promise<unknown[]> {
  if (!Array.isArray(body) || body.length > batchLimits.maxItems || headers['idempotency-key'] !== undefined) {
    const message = `The body must be a list of at most ${batchLimits.maxItems} registrations, without an Idempotency-Key.`;
    throw new RegistryError('validation_error', message);
  }
  return Promise.all(body.map((each) => write(each).catch(() => null)));
}

/** A write that was meant for another datacenter must not change this one. */
function requireDatacenter(request: RestRequest, inBody: string, { datacenter }: CompatOptions): void {
  if ([inBody, ...valuesOf(request, 'dc')].every((named) => named === '' || named === datacenter)) return;
  throw new RegistryError(
    'service_unavailable',
    `No path to datacenter. This cluster is the datacenter "${datacenter}". Omit Datacenter and ?dc, or start the members with another --datacenter.`,
  );
}

/** Consul has no such routes. Only host agents call them, so their errors have Manifest's own form. */
function hostedRoutes({ consulIds }: CompatOptions): ServedRoute[] {
  const { registerHosted, confirmHosted } = operations;
  const register = route('PUT', '/agent/hosted', registerHosted, async (request, reply) => {
    const hosted = parseHostedInstance(request.body);
    // Such a cluster ignores an address in `?agent`, so the agent would take the services of all machines for its own.
    if (consulIds === 'cluster' && isIP(hosted.node.name) !== 0) {
      const message =
        'node.name must not be an IP address, because the members run with --consul-ids cluster. Use the host name.';
      throw new RegistryError('validation_error', message, { field: 'node.name' });
    }
    sendJson(reply, await request.call.run(registerHosted, { agent: hosted.node.name, hosted }));
  });
  const confirm = route('PUT', '/agent/hosted/results', confirmHosted, async (request, reply) =>
    sendJson(reply, await request.call.run(confirmHosted, parseConfirmation(request.body))),
  );
  return [register, confirm].map(({ sendError: _ofConsul, ...served }) => served);
}

function clusterRoutes(options: CompatOptions): ServedRoute[] {
  const { datacenter, nodeId } = options;
  const ofMembers = (
    path: string,
    bodyOf: (members: readonly ListedMember[], leader: string | null, request: RestRequest) => unknown,
  ) =>
    route('GET', path, operations.directory, (request, reply) => {
      // Consul ignores `dc` only where it does not ask the servers of a datacenter.
      if (path.startsWith('/status/')) refuseMembersOfOtherRegion(request, options);
      return andThen(request.call.run(operations.directory, undefined), ({ members, leader }) =>
        sendJson(reply, bodyOf(members, leader, request)),
      );
    });
  const ofOperator = (path: string, respond: (status: ClusterStatus, reply: RestReply) => void) =>
    route('GET', `/operator/${path}`, operations.status, (request, reply) => {
      refuseMembersOfOtherRegion(request, options);
      return andThen(request.call.run(operations.status, 'brief'), (status) => respond(status, reply));
    });
  const addressOfLeader = (members: readonly ListedMember[], leader: string | null) =>
    addressOf(members.find(({ id }) => id === leader));
  return [
    ofMembers('/status/leader', addressOfLeader),
    ofMembers('/status/peers', (members) =>
      members.filter(({ voter }) => voter).flatMap((member) => addressOf(member) || []),
    ),
    ofOperator('raft/configuration', (status, reply) => sendJson(reply, raftConfigurationOf(status))),
    ofOperator('autopilot/health', (status, reply) => {
      const health = autopilotHealthOf(status);
      sendJson(reply.status(health.Healthy ? 200 : 429), health);
    }),
    ofMembers('/catalog/datacenters', () => datacentersOf(options)),
    route('GET', '/agent/members', operations.status, async (request, reply) =>
      sendJson(reply, await listMembers(request, options)),
    ),
    ofMembers('/agent/self', (members, leader, request) => {
      const own = members.find(({ id }) => id === nodeId);
      return {
        Config: {
          Datacenter: datacenter,
          NodeName: nodeId,
          NodeID: '',
          Revision: '',
          Server: true,
          Version: consulVersion,
        },
        DebugConfig: { DNSPort: options.dnsPort ?? -1 },
        Coord: initialCoordinate,
        Member: serverOf(nodeId, own, datacenter),
        Stats: {
          consul: { server: 'true', leader: String(leader === nodeId), leader_addr: addressOfLeader(members, leader) },
        },
        Meta: {},
        // Consul has no such field. It tells a caller whose ids it uses, and which address its services get by default.
        Manifest: { Agent: resolveAgent(request, options), Address: defaultAddressOf(request, options) },
      };
    }),
  ];
}
