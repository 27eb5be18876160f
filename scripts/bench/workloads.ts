import { messageOf } from '../../src/shared/grpc-messages/protocol.ts';
import { keepAliveMessage } from './load/leases.ts';
import type { GrpcRequest, RestRequest, WatchPlan } from './load/load.ts';
import { records, serviceName } from './records.ts';
import { etcdMethod } from './systems/etcd-calls.ts';
import type { SystemName } from './systems/system.ts';

/** Ten digits in ids, the last three of them in names: a thousand services. `#`s stand for them. */
const name = 'bench-###';
const id = 'bench-##########';

export type Unprobed = Omit<GrpcRequest, 'answerBytes'>;

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

function manifestCall(method: string, message: string, request: object): Unprobed {
  const bytes = messageOf(`manifest.v1.${message}`).serialize(request);
  expectPlaceholders(bytes, request);
  return { kind: 'grpc', path: `/manifest.v1.Registry/${method}`, messages: [base64(bytes)], call: 'unary' };
}

function etcdCall(path: string, request: object): Unprobed {
  const method = etcdMethod(path);
  const bytes = method.requestSerialize(request);
  expectPlaceholders(bytes, request);
  return { kind: 'grpc', path: method.path, messages: [base64(bytes)], call: 'unary' };
}

/** A length of 35 in a message is the same byte as `#`, and would be taken for a digit. */
function expectPlaceholders(bytes: Uint8Array, request: object): void {
  const wanted = JSON.stringify(request, (_key, value) =>
    value?.type === 'Buffer' ? Buffer.from(value.data).toString('latin1') : value,
  ).replaceAll(/[^#]/g, '').length;
  const found = bytes.filter((byte) => byte === '#'.charCodeAt(0)).length;
  if (found !== wanted) throw new RangeError('A part of a message is 35 bytes long: make it longer or shorter.');
}

export const registerGrpc: Unprobed = {
  kind: 'grpc',
  path: '/manifest.v1.Registry/Register',
  messages: records.map((record) => base64(messageOf('manifest.v1.RegisterRequest').serialize(record))),
  call: 'unary',
  // The records with a gRPC interface get a warning, because xDS cannot use their host names.
  optionalBytes: 170,
};

export const instancePath = `/v1/services/${name}/${id}`;

export const heartbeatRest: RestRequest = {
  kind: 'rest',
  method: 'PUT',
  path: `${instancePath}/heartbeat`,
  body: null,
};

export const heartbeatGrpc = manifestCall('Heartbeat', 'HeartbeatRequest', { name, id });

/** Heartbeats in one message, of instances that follow each other: those of a hundred with the same number. */
export const batchSize = 100;

const batch = Array.from({ length: batchSize }, (_, i) => {
  const last = String(i).padStart(2, '0');
  return { name: `bench-#${last}`, id: `bench-########${last}` };
});

/** Messages over streams that stay open. */
export function heartbeatStream(size: 'one' | 'batch'): Unprobed {
  const instances = size === 'batch' ? batch : [{ name, id }];
  return { ...manifestCall('HeartbeatStream', 'HeartbeatStreamRequest', { instances }), call: 'stream' };
}

export function getRest(consistency: 'linearizable' | 'stale'): RestRequest {
  return { kind: 'rest', method: 'GET', path: `/v1/services/${name}?consistency=${consistency}`, body: null };
}

/** Reads all services in turn. */
export function getGrpc(consistency: 'linearizable' | 'stale'): Unprobed {
  return manifestCall('GetService', 'GetServiceRequest', { name, consistency });
}

/** One of many instances of a service. */
export const getInstanceGrpc = manifestCall('GetService', 'GetServiceRequest', { name, filter: { instance_id: id } });

/** The watch of each service, from `bench-000` on. With a revision, the watches resume after that revision. */
export function watchesOf(system: SystemName, afterRevision?: number): Pick<WatchPlan, 'path' | 'call' | 'messages'> {
  return { ...watchCalls[system], messages: everyService((service) => watchRequest(system, service, afterRevision)) };
}

export const watchCalls = {
  manifest: { path: '/manifest.v1.Registry/Watch', call: 'watch' },
  etcd: { path: '/etcdserverpb.Watch/Watch', call: 'stream' },
} as const;

export function watchRequest(system: SystemName, service: string, afterRevision?: number): Uint8Array {
  if (system === 'manifest') {
    const request = { filter: { services: [service] }, after_revision: afterRevision, grouped: true };
    return messageOf('manifest.v1.WatchRequest').serialize(request);
  }
  const create_request = {
    key: Buffer.from(`/bench/${service}/`),
    range_end: Buffer.from(`/bench/${service}0`),
    start_revision: afterRevision === undefined ? 0 : afterRevision + 1,
  };
  return etcdMethod('Watch/Watch').requestSerialize({ create_request });
}

function everyService(encode: (service: string) => Uint8Array): string[] {
  return records.map((_, i) => base64(encode(serviceName(i))));
}

/** One page of the list, from this member's own state. */
export function listRest(limit: number): RestRequest {
  return { kind: 'rest', method: 'GET', path: `/v1/services?limit=${limit}&consistency=stale`, body: null };
}

export function listGrpc(limit: number): Unprobed {
  return manifestCall('ListServices', 'ListServicesRequest', { limit, consistency: 'stale' });
}

const keyPrefix = '/bench/';

/** The key and the record of one instance, as one who keeps a registry in etcd would. */
export const putEtcd: Unprobed = {
  kind: 'grpc',
  path: etcdMethod('KV/Put').path,
  messages: records.map((record) => {
    const put = { key: Buffer.from(`${keyPrefix}${record.name}/${id}`), value: Buffer.from(JSON.stringify(record)) };
    return base64(etcdMethod('KV/Put').requestSerialize(put));
  }),
  call: 'unary',
};

/** A service registers in etcd with a lease grant and a put, so that its key disappears when the service dies. */
export const registerEtcd: Unprobed = { ...putEtcd, lease: 'new' };

/** Reads the keys of all instances in turn. */
export function rangeEtcd(serializable: boolean): Unprobed {
  return etcdCall('KV/Range', { key: Buffer.from(`${keyPrefix}${name}/${id}`), serializable });
}

export function rangeOfEtcd(limit: number): Unprobed {
  const key = Buffer.from(keyPrefix);
  const range_end = Buffer.from('/bench0');
  return etcdCall('KV/Range', { key, range_end, limit, serializable: true });
}

/** Renews the leases of the instances 0 to `count` - 1 in turn. */
export function keepAliveEtcd(count: number): Unprobed {
  const messages = Array.from({ length: count }, (_, i) => base64(keepAliveMessage(i)));
  return { kind: 'grpc', path: etcdMethod('Lease/LeaseKeepAlive').path, messages, call: 'stream' };
}
