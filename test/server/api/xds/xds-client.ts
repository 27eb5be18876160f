import http2, { type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import { pino } from 'pino';
import protobuf from 'protobufjs';
import type { Member } from '../../../../src/member/member.ts';
import type { ApiOptions } from '../../../../src/server/api/api-options.ts';
import { withPrefix } from '../../../../src/server/api/grpc/protocol/message-reader.ts';
import { createGrpcServer } from '../../../../src/server/api/grpc/server.ts';
import type { XdsResourceType } from '../../../../src/server/api/metrics/api-metrics.ts';
import { PrometheusMetrics } from '../../../../src/server/api/metrics/metrics.ts';
import { resourceTypes } from '../../../../src/server/api/xds/messages.ts';
import { readOptions } from '../../../../src/server/config/options.ts';
import { compatOf } from '../../../../src/server/serve-member.ts';

const schema = new protobuf.Root().loadSync('proto/internal/xds.proto', { keepCase: true });
const typeOf = (name: string) => schema.lookupType(`manifest.xds.${name}`);
const decode = (type: string, bytes: Uint8Array) =>
  typeOf(type).toObject(typeOf(type).decode(bytes), { defaults: true });

const messageTypes = { listener: 'Listener', cluster: 'Cluster', assignment: 'ClusterLoadAssignment' };

export interface ShownGroup {
  readonly priority: number;
  readonly weight: number;
  /** Each address is `HOST PORT`. */
  readonly addresses: readonly string[];
}

export interface XdsResponse {
  readonly type: XdsResourceType;
  readonly version: string;
  readonly nonce: string;
  /** The groups of each resource, by its name. Only assignments have groups. */
  readonly resources: Readonly<Record<string, readonly ShownGroup[]>>;
  /** The action of each listener's route, by the listener's name. */
  readonly routes: Readonly<Record<string, object>>;
  /** The resources with all their fields. */
  readonly messages: readonly object[];
}

interface GroupMessage {
  readonly priority: number;
  readonly load_balancing_weight: { value: number };
  readonly lb_endpoints: { endpoint: { address: { socket_address: { address: string; port_value: number } } } }[];
}

function responseOf(bytes: Buffer): XdsResponse {
  const { type_url, version_info, nonce, resources } = decode('DiscoveryResponse', bytes);
  const type = Object.entries(resourceTypes).find(([, url]) => url === type_url)?.[0] as XdsResourceType;
  const entries = resources.map(({ value }: { value: Uint8Array }) => {
    const { name, cluster_name, endpoints = [] } = decode(messageTypes[type], value);
    const groups = endpoints.map(({ priority, load_balancing_weight, lb_endpoints }: GroupMessage) => ({
      priority,
      weight: load_balancing_weight.value,
      addresses: lb_endpoints.map(({ endpoint }) => Object.values(endpoint.address.socket_address).join(' ')),
    }));
    return [name ?? cluster_name, groups];
  });
  const routes = type === 'listener' ? resources.map(routeOf) : [];
  return {
    type,
    version: version_info,
    nonce,
    resources: Object.fromEntries(entries),
    routes: Object.fromEntries(routes),
    messages: resources.map(({ value }: { value: Uint8Array }) => decode(messageTypes[type], value)),
  };
}

function routeOf({ value }: { value: Uint8Array }): [string, object] {
  const { name, api_listener } = decode('Listener', value);
  const { route_config } = decode('HttpConnectionManager', api_listener.api_listener.value);
  return [name, route_config.virtual_hosts[0].routes[0].route];
}

/** One xDS stream on plain HTTP/2. It sends only what the test says, and reads only while the test waits for a response. */
export class RawXdsStream {
  readonly stream: ClientHttp2Stream;
  /** The gRPC status and its message. It arrives only after all responses have been read. */
  readonly #ended: Promise<{ code: number; message: string }>;
  readonly #chunks: AsyncIterator<Buffer>;
  #unread = Buffer.alloc(0);
  #node: object | undefined;

  constructor(session: ClientHttp2Session, node: object = {}, headers: object = {}) {
    this.#node = node;
    this.stream = session.request({
      ':method': 'POST',
      ':path': '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources',
      'content-type': 'application/grpc',
      ...headers,
    });
    this.stream.on('error', () => {});
    this.#chunks = this.stream.iterator({ destroyOnReturn: false });
    this.#ended = new Promise((resolve) => {
      const take = ({ 'grpc-status': code, 'grpc-message': message = '' }: Record<string, unknown>) => {
        if (code !== undefined) resolve({ code: Number(code), message: decodeURIComponent(String(message)) });
      };
      this.stream.on('response', take).on('trailers', take);
    });
  }

  ask(type: XdsResourceType, resource_names: readonly string[], more: object = {}): this {
    const request = { type_url: resourceTypes[type], resource_names, node: this.#node, ...more };
    this.#node = undefined;
    this.stream.write(withPrefix(typeOf('DiscoveryRequest').encode(request).finish()));
    return this;
  }

  async next(): Promise<XdsResponse> {
    while (this.#unread.length < 5 || this.#unread.length < 5 + this.#unread.readUInt32BE(1)) {
      const { done, value } = await this.#chunks.next().catch(() => ({ done: true, value: Buffer.of() }));
      if (done) throw new Error('The stream has ended.');
      this.#unread = Buffer.concat([this.#unread, value]);
    }
    const end = 5 + this.#unread.readUInt32BE(1);
    const message = this.#unread.subarray(5, end);
    this.#unread = this.#unread.subarray(end);
    return responseOf(message);
  }

  /** Returns the ports in the next response, for each name, with one list for each group. */
  async nextPorts(): Promise<Record<string, number[][]>> {
    const portsOf = ({ addresses }: ShownGroup) => addresses.map((address) => Number(address.split(' ')[1]));
    const { resources } = await this.next();
    return Object.fromEntries(Object.entries(resources).map(([name, groups]) => [name, groups.map(portsOf)]));
  }

  /** Waits for the end of the stream, and counts the responses that come before it. */
  async end(): Promise<{ code: number; message: string; responses: number }> {
    let responses = 0;
    while (await this.next().catch(() => null)) responses++;
    return { ...(await this.#ended), responses };
  }
}

export const envoyNode = { id: 'edge-1', user_agent_name: 'envoy' };

export const nodeWithToken = (string_value: string) => ({
  metadata: { fields: [{ key: 'token', value: { string_value } }] },
});

/** Serves the gRPC API of a member, and connects to it. */
export async function serveXds(member: Member, more: Partial<ApiOptions> = {}) {
  const { registry, cluster } = member;
  const logged: Record<string, unknown>[] = [];
  const logger = pino({ level: 'warn' }, { write: (line) => void logged.push(JSON.parse(line)) });
  const metrics = new PrometheusMetrics();
  const compat = compatOf(member, readOptions({ flags: {}, environment: {} }));
  const apis = { registry, cluster, compat, tokens: registry.tokens, authToken: null, passTokenOn: false };
  const server = createGrpcServer({ ...apis, logger, metrics, ...more });
  const port = await server.listen({ host: '127.0.0.1', port: 0 });
  const session = http2.connect(`http://127.0.0.1:${port}`);
  session.on('error', () => {});
  return {
    server,
    port,
    session,
    logged,
    open: (node?: object, headers?: object) => new RawXdsStream(session, node, headers),
    async metric(name: string): Promise<number> {
      const line = (await metrics.render()).split('\n').find((each) => each.startsWith(`manifest_${name} `));
      return Number(line?.split(' ')[1]);
    },
    async close(): Promise<void> {
      session.destroy();
      await server.close(0);
    },
  };
}

export const grpcInstance = (name: string, port: number, more: object = {}) => ({
  name,
  id: `at-${port}`,
  version: '1.0.0',
  interfaces: { gRPC: `10.0.0.1:${port}` },
  permanent: true,
  ...more,
});
