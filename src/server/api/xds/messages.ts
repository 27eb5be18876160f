import { readFileSync } from 'node:fs';
import protobuf from 'protobufjs';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { CallPolicy } from '../../../shared/model/xds/call-policy.ts';
import type { XdsResourceType } from '../metrics/api-metrics.ts';
import type { Group } from './groups.ts';

const envoyType = (name: string) => `type.googleapis.com/envoy.${name}`;

/** A client asks for the listener with the name that it dials, then for the cluster, and then for the assignment. */
export const resourceTypes: Readonly<Record<XdsResourceType, string>> = {
  listener: envoyType('config.listener.v3.Listener'),
  cluster: envoyType('config.cluster.v3.Cluster'),
  assignment: envoyType('config.endpoint.v3.ClusterLoadAssignment'),
};

/** `proto/internal/xds.proto` explains the fields. */
export interface DiscoveryRequest {
  readonly version_info: string;
  readonly node: ClientNode | null;
  readonly resource_names: readonly string[];
  readonly type_url: string;
  readonly response_nonce: string;
  readonly error_detail: { readonly message: string } | null;
}

export interface ClientNode {
  readonly id: string;
  readonly metadata: {
    readonly fields: readonly { readonly key: string; readonly value: { readonly string_value: string } | null }[];
  } | null;
  readonly locality: { readonly region: string; readonly zone: string } | null;
  readonly user_agent_name: string;
  readonly user_agent_version: string;
}

const managerType = envoyType('extensions.filters.network.http_connection_manager.v3.HttpConnectionManager');

/** Clients in C and Go reject a listener without this filter. */
const router = { name: 'router', typed_config: { type_url: envoyType('extensions.filters.http.router.v3.Router') } };

const discoveryTypeEds = 3;
const apiVersion3 = 2;

/** The tag of `ClusterLoadAssignment.endpoints`: the field number 2, and the wire type of a nested message. */
const tagOfGroups = (2 << 3) | 2;

/** Clients would fail every call beyond 1,024 at a time without this setting. */
const unlimitedCalls = { thresholds: [{ max_requests: { value: 2 ** 31 - 1 } }] };

/**
 * Envoy keeps all calls in a priority while its share of working endpoints, times this percentage, is at least 1. With
 * the default of 140, a fallback would get calls as soon as 29 % of the better endpoints fail. With this value, one
 * working endpoint in a million is enough. gRPC clients ignore the field, and always wait for the last endpoint to fail.
 */
const fallbacksLast = { overprovisioning_factor: { value: 100 * 1_000_000 } };

const durationOf = (ms: number) => ({ seconds: Math.floor(ms / 1_000), nanos: (ms % 1_000) * 1_000_000 });

/**
 * Decodes requests and encodes responses. Protobuf merges messages that follow each other, so a response is sent as a head
 * and one part for each resource. Streams can then share the parts, although their heads differ.
 */
export class XdsMessages {
  readonly #types: protobuf.Namespace;

  constructor() {
    const source = readFileSync(new URL('../../../../proto/internal/xds.proto', import.meta.url), 'utf8');
    this.#types = protobuf.parse(source, { keepCase: true }).root.lookup('manifest.xds') as protobuf.Namespace;
  }

  /** @throws Error if the bytes are not a request */
  request(bytes: Uint8Array): DiscoveryRequest {
    return this.#type('DiscoveryRequest').decode(bytes) as unknown as DiscoveryRequest;
  }

  head(type: XdsResourceType, version: string, nonce: string): Uint8Array {
    return this.#encode('DiscoveryResponse', { version_info: version, type_url: resourceTypes[type], nonce });
  }

  /** Returns a listener that sends all calls to the cluster with the same name. */
  listener(name: string, { retries, timeoutMs }: CallPolicy): Uint8Array {
    // Clients reject a policy with 0 retries.
    const retry_policy = retries ? { retry_on: 'unavailable', num_retries: { value: retries } } : null;
    const max_stream_duration = timeoutMs ? { max_stream_duration: durationOf(timeoutMs) } : null;
    const routes = [{ match: { prefix: '' }, route: { cluster: name, retry_policy, max_stream_duration } }];
    const route_config = { name: 'all', virtual_hosts: [{ name: 'all', domains: ['*'], routes }] };
    const value = this.#encode('HttpConnectionManager', { route_config, http_filters: [router] });
    const api_listener = { api_listener: { type_url: managerType, value } };
    return this.#part('listener', this.#encode('Listener', { name, api_listener }));
  }

  /** Returns a cluster that takes its endpoints from the assignment with the same name. */
  cluster(name: string): Uint8Array {
    const eds_cluster_config = { eds_config: { ads: {}, resource_api_version: apiVersion3 } };
    const cluster = { name, type: discoveryTypeEds, eds_cluster_config, circuit_breakers: unlimitedCalls };
    return this.#part('cluster', this.#encode('Cluster', cluster));
  }

  *encodingAssignment(name: string, groups: readonly Group[]): Sliced<Uint8Array> {
    const pieces = [this.#encode('ClusterLoadAssignment', { cluster_name: name, policy: fallbacksLast })];
    const groupType = this.#type('LocalityLbEndpoints');
    for (const { region, subZone, priority, weight, endpoints } of groups) {
      const locality = { region, sub_zone: subZone };
      const writer = groupType.encode({ locality, priority, load_balancing_weight: { value: weight } });
      for (const { host, port, weight: value } of endpoints) {
        const endpoint = { address: { socket_address: { address: host, port_value: port } } };
        groupType.encode({ lb_endpoints: [{ endpoint, load_balancing_weight: { value } }] }, writer);
        if (slice.isOver()) yield;
      }
      pieces.push(protobuf.Writer.create().uint32(tagOfGroups).bytes(writer.finish()).finish());
    }
    // The result is copied, because a small buffer in a cache would keep a whole block of Node's buffer pool alive.
    return new Uint8Array(this.#part('assignment', Buffer.concat(pieces)));
  }

  #part(type: XdsResourceType, value: Uint8Array): Uint8Array {
    return this.#encode('DiscoveryResponse', { resources: [{ type_url: resourceTypes[type], value }] });
  }

  #encode(type: string, message: object): Uint8Array {
    return this.#type(type).encode(message).finish();
  }

  #type(name: string): protobuf.Type {
    return this.#types.get(name) as protobuf.Type;
  }
}
