import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { call } from '../../harness/rest.ts';
import type { Region } from './region.ts';

/** The region must have one instance of `billing`. Only its peer regions have the service `abroad`. */
const paths = [
  ...['services', 'services?status=up', 'services?tag=core', 'services/billing', 'services/billing/instances'],
  ...['services/abroad', 'services/abroad/instances', 'services/billing/us-one'],
  ...['catalog', 'overview', 'search?q=billing', 'search?q=abroad', 'capabilities?task=invoices', 'history'],
  ...['dependencies', 'services/billing/dependencies', 'services/billing/dependents', 'sd/prometheus'],
  ...['catalog/services', 'catalog/nodes', 'catalog/service/billing', 'catalog/service/abroad'],
  ...['health/service/billing', 'health/service/abroad', 'health/state/any', 'agent/services'],
];

/** The registry's revision also counts the changes of copies. The other fields differ between any two reads. */
const changing = new Set(['revision', 'request_id', 'at', 'last_heartbeat']);

/** Consul's index of these reads follows the registry's revision, and not the last change of a service. */
const indexedByRevision = new Set(['health/state/any', 'agent/services']);

/** Returns the result of each read that names no region, over REST, Consul's API, gRPC and DNS. */
export async function defaultReadsOf(region: Region): Promise<Record<string, unknown>> {
  const reads: Record<string, unknown> = {};
  for (const path of paths) {
    const { status, body, headers } = await call(region.url, 'GET', `/v1/${path}`);
    reads[path] = { status, body, consulIndex: indexedByRevision.has(path) ? null : headers['x-consul-index'] };
  }

  using grpc = new GrpcClient(region.cluster.grpcAddresses);
  const codeOf = (error: { readonly code: string }) => error.code;
  reads['gRPC list'] = await grpc.list();
  reads['gRPC overview'] = await grpc.overview();
  reads['gRPC dependencies'] = await grpc.dependencies();
  const initial = [];
  for await (const event of grpc.watch({ initial: true })) {
    if (event.type === 'synced') break;
    initial.push(event);
  }
  reads['gRPC watch'] = initial;

  for (const name of ['billing', 'abroad']) {
    reads[`gRPC ${name}`] = await grpc.getService(name).catch(codeOf);
    for (const type of ['A', 'SRV'] as const)
      reads[`DNS ${type} ${name}`] = await region.dns.resolve(`${name}.service.manifest`, type).catch(codeOf);
  }
  return JSON.parse(JSON.stringify(reads, (key, value) => (changing.has(key) ? undefined : value)));
}
