import semver from 'semver';
import { z } from 'zod';
import { defaultLimit, optional } from '../../../shared/model/queries/queries.ts';
import { maxLimit } from '../../../shared/model/queries/query-parameters.ts';
import { querySchemas } from '../../../shared/model/queries/query-schemas.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { serviceName } from '../../../shared/replicated/validation/registration-schemas.ts';
import { retryAfterSeconds, statusOf } from '../error-table.ts';
import { pathParameter, queryOf } from '../http/requests.ts';
import type { EndpointSpec, RestReply, RestRequest, ServedRoute } from '../http/route.ts';
import { operations } from '../operations.ts';
import { findReached, refusalOf } from '../traffic-lookup.ts';
import { namePrefix, responseOf, type Server, serversByService } from './servers.ts';

export const mcpRegistryPrefix = '/v0.1';

const versionPath = '/servers/{name}/versions/{version}';

const text = z.string().max(255, 'must have at most 255 characters');

/** The API has no maximum, so a larger limit than the registry's own gets a full page and a cursor. */
const pageSize = z.number('must be a whole number').min(1, 'must be at least 1');

/**
 * A cursor names the last server of a page. It also contains the search, because VS Code sends that only for the first
 * page.
 */
const cursor = z
  .string()
  .transform((encoded) => /^([a-z0-9-]{1,64}) (\S+) (.*)$/s.exec(Buffer.from(encoded, 'base64url').toString()) ?? [])
  .transform(([, name = '', version = '', search = '']) => ({ name, version, search }))
  .refine(({ version }) => semver.valid(version) !== null, 'must be metadata.nextCursor of a response, unchanged');

/** The read API of the MCP registry (github.com/modelcontextprotocol/registry), from which editors list servers. */
export const mcpRegistryRoutes: readonly ServedRoute[] = [
  read('/servers', listServers),
  read('/servers/{name}/versions', async (request) => {
    const newestFirst = (await readVersions(request)).sort((a, b) => b.lease_id - a.lease_id);
    return listOf(newestFirst.slice(0, maxLimit));
  }),
  read(versionPath, async (request) => {
    const { version } = request.params as { readonly version: string };
    const server = (await readVersions(request)).find((each) => hasVersion(each, version));
    if (server) return responseOf(server);
    throw new RegistryError(
      'not_found',
      'Server version not found. No instance of it that you reach is up. Use "latest".',
    );
  }),
  write('POST', '/publish'),
  write('PUT', versionPath),
  write('DELETE', versionPath),
];

async function listServers(request: RestRequest): Promise<object> {
  // An empty parameter counts as absent. Unknown ones are ignored, because the API gains optional parameters.
  const query = Object.fromEntries(Object.entries(queryOf(request)).filter(([, value]) => value !== ''));
  const after = optional(query, 'cursor', cursor);
  const limit = Math.min(optional(query, 'limit', pageSize) ?? defaultLimit, maxLimit);
  const search = optional(query, 'search', text)?.toLowerCase() ?? after?.search ?? '';
  const version = optional(query, 'version', text);
  // A server that is no longer up leaves no deletion record, so a mirror must read the whole list to notice that.
  const since = optional(query, 'updated_since', querySchemas.since);
  const isWanted = (server: Server) =>
    (namePrefix + server.name).includes(search) &&
    (version === undefined || hasVersion(server, version)) &&
    (since === undefined || Date.parse(server.updatedAt) >= Date.parse(since)) &&
    (server.name !== after?.name || semver.compareBuild(server.version, after.version) < 0);
  const page: Server[] = [];
  for await (const servers of serversByService(request.call, after?.name)) {
    for (const server of servers.filter(isWanted)) {
      const last = page[limit - 1];
      if (last) return listOf(page, Buffer.from(`${last.name} ${last.version} ${search}`).toString('base64url'));
      page.push(server);
    }
  }
  return listOf(page);
}

async function readVersions(request: RestRequest): Promise<Server[]> {
  const name = pathParameter(request, 'name');
  const service = name.slice(namePrefix.length);
  if (!name.startsWith(namePrefix) || !serviceName.safeParse(service).success) {
    throw new RegistryError('not_found', 'Server not found. Use a name such as manifest%2Fmy-service.');
  }
  for await (const servers of serversByService(request.call, undefined, [service])) return servers;
  const refusal = refusalOf(await findReached(request.call, { name: service, filter: { interface: 'MCP' } }));
  const cause = refusal ?? `No instance of ${service} that you reach is up and has an HTTP address for MCP.`;
  throw new RegistryError('not_found', `Server not found. ${cause} See /v1/services/${service}.`);
}

function hasVersion(server: Server, version: string): boolean {
  return version === 'latest' ? server.isLatest === true : server.version === version;
}

function listOf(servers: readonly Server[], nextCursor?: string): object {
  return { servers: servers.map(responseOf), metadata: { count: servers.length, nextCursor } };
}

function read(path: string, bodyOf: (request: RestRequest) => Promise<object>): ServedRoute {
  return {
    endpoint: { method: 'GET', path: mcpRegistryPrefix + path, prefixes: [''], operation: operations.list },
    sendError,
    handle: async (request, reply) => void reply.header('cache-control', 'no-store').send(await bodyOf(request)),
  };
}

/** A route that refuses a write with 501, before the body is read. */
function write(method: EndpointSpec['method'], path: string): ServedRoute {
  const refuse = () => {
    const advice = 'Register an instance with the interface MCP at POST /v1/services.';
    throw new RegistryError('method_not_allowed', `This API only reads. ${advice}`);
  };
  const endpoint: EndpointSpec = {
    method,
    path: mcpRegistryPrefix + path,
    prefixes: [''],
    operation: operations.describe,
  };
  return { endpoint, prepare: refuse, sendError, handle: refuse };
}

function sendError(error: RegistryError, requestId: string, reply: RestReply): RestReply {
  const waitSeconds = retryAfterSeconds(error);
  if (waitSeconds !== null) reply.header('retry-after', waitSeconds);
  if (error.code === 'unauthorized') reply.header('www-authenticate', 'Bearer realm="manifest"');
  return reply
    .status(error.code === 'method_not_allowed' ? 501 : statusOf(error).http)
    .header('cache-control', 'no-store')
    .header('x-request-id', requestId)
    .send({ error: error.message });
}
