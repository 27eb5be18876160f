import type { Member } from '../../../src/member/member.ts';
import type { Call } from '../../../src/server/api/call.ts';
import { forms } from '../../../src/server/api/consul/forms.ts';
import { viewOf } from '../../../src/server/api/consul/views.ts';
import { respond } from '../../../src/server/api/dns/responder.ts';
import { statusOf } from '../../../src/server/api/error-table.ts';
import { confirmHosted } from '../../../src/server/api/nodes/confirm-hosted.ts';
import type { Permissions, Services } from '../../../src/server/api/operation-context.ts';
import { ConsulAgent } from '../../../src/server/api/operations/consul-agent.ts';
import { dnsQueryPath } from '../../../src/shared/listeners/agent-protocol.ts';
import { encodeResponse, type Query, readQuery } from '../../../src/shared/listeners/dns-packets.ts';
import type { ListingScope, ListingView } from '../../../src/shared/model/consul/compat-service.ts';
import { confirmationPath } from '../../../src/shared/model/nodes/confirmations.ts';
import { hostedParameter, hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { parseConfirmation, parseHostedInstance } from '../../../src/shared/model/nodes/hosted-request.ts';
import type { ServedOptions } from '../../../src/shared/model/service.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';

export interface ApiResponse {
  readonly status: number;
  /** A buffer is sent as it is, and any other value as JSON. */
  readonly content: unknown;
}

/** The simulated cluster needs no tokens. */
const anybody: Pick<Permissions, 'identity' | 'refusalToChange' | 'optionsFor'> = {
  identity: { kind: 'anonymous', name: 'anonymous' } as Permissions['identity'],
  refusalToChange: () => null,
  optionsFor: (_service, options) => options,
};

export const datacenter = 'dc1';

/** Serves the requests of a host agent with the production code of a member, but without HTTP. */
export async function serve(member: Member, method: string, target: string, body: unknown): Promise<ApiResponse> {
  try {
    if (target !== '/readyz') return { status: 200, content: (await resultOf(member, method, target, body)) ?? null };
    const content = await member.cluster.health();
    return { status: content.status === 'healthy' ? 200 : 503, content };
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    return { status: statusOf(error).http, content: { error: error.code, message: error.message } };
  }
}

/** Returns what carries out the writes of Consul's API that a member gets from this node. */
export function consulAgentAt({ registry }: Member, node: string): ConsulAgent {
  const compat = { service: registry.compat, nodeId: 'member', consulIds: 'agent' };
  return new ConsulAgent(
    { registry, compat } as unknown as Services,
    registry.compat,
    node,
    {},
    anybody as Permissions,
  );
}

function resultOf(member: Member, method: string, target: string, body: unknown): Promise<unknown> {
  const { registry } = member;
  const agentOf = (node: string) => consulAgentAt(member, node);
  if (target === '/v1/heartbeats') return registry.heartbeats(Object(body).instances, {});
  if (target === hostedPath) {
    const hosted = parseHostedInstance(body);
    return agentOf(hosted.node.name).host(hosted);
  }
  if (target === confirmationPath)
    return confirmHosted(registry.compat, parseConfirmation(body), {}, anybody as Permissions);
  const { pathname, searchParams } = new URL(target, 'http://member');
  const [name, id = ''] = pathname.split('/').slice(-2).map(decodeURIComponent);
  if (pathname === dnsQueryPath) return resolveAt(member, Buffer.from(searchParams.get('dns') ?? '', 'base64url'));
  if (pathname === '/v1/history') {
    const query = { services: searchParams.getAll('service'), limit: Number(searchParams.get('limit')) };
    return registry.history(query, { consistency: 'stale' }).then(({ value }) => value);
  }
  if (method === 'GET' && pathname.startsWith('/v1/services/') && id === 'instances') {
    const filter = { include_environment: searchParams.get('include_environment') ?? undefined };
    const read = registry.getInstances(name ?? '', filter, { consistency: 'stale' });
    return Promise.resolve(read).then(({ value }) => value);
  }
  if (pathname.startsWith('/v1/health/service/')) return healthAt(member, id, searchParams.getAll('tag'), false);
  if (pathname.startsWith('/v1/agent/service/deregister/'))
    return agentOf(searchParams.get(hostedParameter) ?? '').deregister(id);
  if (method === 'DELETE') return registry.deregister({ name, id, reason: searchParams.get('reason') ?? undefined });
  throw new RegistryError('not_found', 'The simulated member has no such path.');
}

/** Returns the body of a member's response to a stale read of `/v1/health/service/NAME`. */
export async function healthAt(
  { registry }: Member,
  name: string,
  tags: string[],
  isPassing: boolean,
): Promise<Buffer> {
  const view = viewOf(forms.health, { datacenter, name, tags, isPassing, filter: '', nodeMeta: [] });
  const { value } = await registry.compat.listing({ of: 'service', name }, view, { consistency: 'stale' });
  return value.body;
}

/** Returns a member's response to a DNS query. */
export async function resolveAt({ registry }: Member, packet: Buffer): Promise<Buffer> {
  const query = readQuery(packet, true) as Query;
  const run = (_: unknown, read: { scope: ListingScope; view: ListingView<unknown> }, options: ServedOptions) =>
    registry.compat.listing(read.scope, read.view, options);
  const cluster = { datacenter, hasRegion: () => false, memberAddresses: () => [] };
  const response = await respond(query, { run, identity: anybody.identity } as unknown as Call, cluster);
  // The responder draws the first record with `Math.random`, which no seed decides.
  return encodeResponse(query, { ...response, first: 0 });
}
