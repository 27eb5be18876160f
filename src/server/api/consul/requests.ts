import { isLoopback } from '../../../shared/base/loopback.ts';
import { consulStatusOf, parseFlag } from '../../../shared/consul/agent-api.ts';
import { secondsOf, waitMsOf } from '../../../shared/consul/go-duration.ts';
import { outageHeader } from '../../../shared/listeners/agent-protocol.ts';
import { hostedParameter } from '../../../shared/model/nodes/hosted.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { nodeNames } from '../../../shared/replicated/nodes/nodes.ts';
import type { CompatOptions } from '../api-options.ts';
import type { Freshness } from '../call-options.ts';
import { statusOf } from '../error-table.ts';
import { queryOf } from '../http/requests.ts';
import type { RestReply, RestRequest } from '../http/route.ts';

/** Reads the parameters that Consul's endpoints share, and sends errors in Consul's format. */

/** Returns a list, because a query parameter can be repeated. */
export function valuesOf(request: RestRequest, name: string): readonly string[] {
  const value = queryOf(request)[name] as string | readonly string[] | undefined;
  return typeof value === 'string' ? [value] : (value ?? []);
}

/** A parameter without a value, such as `?passing`, is true. @throws RegistryError `invalid_parameter` */
export function flagOf(request: RestRequest, name: string): boolean {
  return parseFlag(name, valuesOf(request, name)[0]);
}

/** Returns the name or id at the end of the path, which can contain slashes. @throws RegistryError `invalid_parameter` if it is empty */
export function restOfPath({ params }: RestRequest, what: string): string {
  const { name, '*': rest = name } = params as Readonly<Record<string, string | undefined>>;
  if (rest) return rest;
  throw new RegistryError('invalid_parameter', `Missing ${what}. Add it to the path.`);
}

/** @throws RegistryError if the parameter `dc` names another datacenter */
export function refuseOtherDatacenter(request: RestRequest, datacenter: string): void {
  const [dc] = valuesOf(request, 'dc');
  if (dc && dc !== datacenter) {
    throw new RegistryError(
      'service_unavailable',
      `No path to datacenter. This cluster is the datacenter "${datacenter}", and knows only the services of others. Omit ?dc, or start the members with another --datacenter.`,
    );
  }
}

/** Reads the parameters of a read of keys or sessions, which are not copied between regions. @throws RegistryError */
export function localFreshnessOf(request: RestRequest, datacenter: string): Freshness {
  refuseOtherDatacenter(request, datacenter);
  return parseFreshness(request);
}

/** Reads the parameters `stale`, `index` and `wait`. @throws RegistryError */
export function parseFreshness(request: RestRequest): Freshness {
  const waitMs = parseWaitMs(request);
  const after = parseIndex(valuesOf(request, 'index')[0] || '0');
  return {
    consistency: consistencyOf(request),
    longPoll: after > 0 ? { after, waitMs } : undefined,
  };
}

/** Returns how long a blocking query may wait. @throws RegistryError */
export function parseWaitMs(request: RestRequest): number {
  const [wait] = valuesOf(request, 'wait');
  const seconds = wait ? secondsOf(wait) : 0;
  if (seconds === null) throw new RegistryError('invalid_parameter', 'Invalid wait time. Use a duration such as 30s.');
  return waitMsOf(seconds);
}

export function consistencyOf(request: RestRequest): Freshness['consistency'] {
  return valuesOf(request, 'stale').length > 0 ? 'stale' : undefined;
}

/** @returns 0 if the query must not block. @throws RegistryError `invalid_parameter` */
function parseIndex(text: string): number {
  if (/^\d{1,20}$/.test(text)) return Number(text);
  // Earlier releases had indexes of 15 digits, which Lua rounds to 1.7985204147219e+14. After an error, APISIX would repeat
  // that index for ever. After a response, it continues with the new index. An unescaped "+" arrives as a space.
  if (/^\d(\.\d{1,16})?e[+ ]1[45]$/i.test(text)) return 0;
  throw new RegistryError('invalid_parameter', 'Invalid index. Use the header X-Consul-Index of the last response.');
}

/**
 * Sets the headers that tell a client how current a result is, and which index its next blocking query must send.
 * @param copyAgeMs the age of the copies in the result
 */
export function setIndexHeaders(
  reply: RestReply,
  { index, stalenessMs }: { readonly index: number; readonly stalenessMs: number | null },
  copyAgeMs = 0,
): void {
  setContactHeaders(reply.header('x-consul-index', index), lastContactOf(stalenessMs), copyAgeMs);
}

/** A member confirms once a second that it is up to date, so an age below 2 s does not mean that it has lost the leader. */
export function lastContactOf(stalenessMs: number | null): number {
  return stalenessMs !== null && stalenessMs > 2_000 ? stalenessMs : 0;
}

export function setContactHeaders(reply: RestReply, lastContactMs: number, copyAgeMs = 0): void {
  reply.header('x-consul-lastcontact', lastContactMs + copyAgeMs);
  reply.header('x-consul-knownleader', String(lastContactMs === 0));
}

/** Returns the node whose host agent has sent the request, or `undefined` if no host agent has. */
export function parseHostedNode(request: RestRequest): string | undefined {
  const [node] = valuesOf(request, hostedParameter);
  if (node === undefined || nodeNames.pattern.test(node)) return node;
  throw new RegistryError('invalid_parameter', `Invalid value for ?${hostedParameter}. Use the name of a node.`);
}

/** Returns the address of the caller's machine, also behind an untrusted proxy. It must not decide any right. */
export function machineOf({ call }: RestRequest): string {
  const { machine, address } = call.source;
  return machine ?? address;
}

const withAgentOfProxy = new WeakSet<RestRequest>();

/** Makes a request use the ids of its proxy, and not those of its own machine. */
export function useAgentOfProxy(request: RestRequest): void {
  withAgentOfProxy.add(request);
}

/**
 * Returns the agent within which the ids of a request are unique: its machine's address, or this member's name for loopback.
 * A host agent and the token of a node have the ids of their node in any cluster.
 */
export function resolveAgent(
  request: RestRequest,
  { consulIds, nodeId }: CompatOptions,
  machine = withAgentOfProxy.has(request) ? request.call.source.address : machineOf(request),
): string {
  const node = parseHostedNode(request);
  if (node !== undefined) return node;
  const [named] = valuesOf(request, 'agent');
  const { node: ofToken } = request.call.identity;
  if (ofToken !== undefined && !named) return ofToken.toLowerCase();
  if (ofToken === undefined && consulIds === 'cluster') return '';
  if (named && !/^[\w.:-]{1,253}$/.test(named)) {
    throw new RegistryError('invalid_parameter', 'Invalid value for ?agent. Use the address of the machine.');
  }
  const address = named || machine;
  return isLoopback(address) ? nodeId : address;
}

/** Rewrites the headers, because Consul accepts a body with any content type, and accepts a token in the URL. */
export function prepare(request: RestRequest): void {
  const { headers } = request;
  if (headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0) {
    headers['content-type'] = 'application/json';
  }
  const [token] = valuesOf(request, 'token');
  if (token) headers['x-consul-token'] = token;
}

/** Sends an error as plain text. An unsupported endpoint gets 501, because Consul's clients take 404 for an empty result. */
export function sendError(error: RegistryError, requestId: string, reply: RestReply): RestReply {
  const { http } = statusOf(error);
  // Consul has no sources. Their refusal keeps its 409, because clients repeat a request after a 500.
  const mapped = error.code === 'source_conflict' ? http : consulStatusOf(http);
  const status = error.code === 'not_found' ? 501 : mapped;
  const text = status === 403 ? `Permission denied: ${error.message}` : error.message;
  if (error.code === 'outcome_unknown' || (http === 503 && error.retryAfterSeconds !== undefined)) {
    reply.header(outageHeader, error.code);
  }
  return sendText(reply.header('x-request-id', requestId), status, text);
}

export function sendText(reply: RestReply, status: number, text: string): RestReply {
  return reply.status(status).header('x-content-type-options', 'nosniff').type('text/plain; charset=utf-8').send(text);
}
