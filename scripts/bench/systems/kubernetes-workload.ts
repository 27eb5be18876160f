import type { ApiServer } from '../../../test/harness/kubernetes-api-server.ts';
import { samplesOf, sumOf } from './exposition.ts';

export const services = 100;
export const endpointsOfAService = 100;
export const importedService = 'database';
export const namespace = 'default';

const servicesPath = `/api/v1/namespaces/${namespace}/services`;
const slicesPath = `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`;
const port = { name: 'http', port: 8080, protocol: 'TCP' };

export const serviceName = (service: number): string => `service-${service}`;

/** Nothing connects to these addresses. */
const addressOf = (service: number, pod: number): string => `10.1.${service}.${pod + 1}`;

function endpointsOf(service: number, firstAddress = addressOf(service, 0)): object[] {
  return Array.from({ length: endpointsOfAService }, (_, pod) => ({
    addresses: [pod === 0 ? firstAddress : addressOf(service, pod)],
    conditions: { ready: true, serving: true, terminating: false },
    targetRef: { kind: 'Pod', namespace, name: `${serviceName(service)}-${pod}` },
  }));
}

/** Writes the Services, and the EndpointSlices that the controller manager would write for their pods. */
export async function createWorkload(server: ApiServer): Promise<void> {
  for (let service = 0; service < services; service++) {
    const name = serviceName(service);
    const labels = { 'chora-manifest/export': name };
    const spec = { selector: { app: name }, ports: [port] };
    await server.call('POST', servicesPath, { metadata: { name, labels }, spec });
    await server.call('POST', slicesPath, {
      metadata: { name, labels: { ...labels, 'kubernetes.io/service-name': name } },
      addressType: 'IPv4',
      ports: [port],
      endpoints: endpointsOf(service),
    });
  }
  const metadata = { name: importedService, labels: { 'chora-manifest/import': importedService } };
  await server.call('POST', servicesPath, { metadata, spec: { ports: [port] } });
}

/** Gives the first pod of the service another address. */
export async function movePod(server: ApiServer, service: number, address: string): Promise<void> {
  await server.call('PATCH', `${slicesPath}/${serviceName(service)}`, { endpoints: endpointsOf(service, address) });
}

export async function hasImported(server: ApiServer): Promise<boolean> {
  const selector = encodeURIComponent(`kubernetes.io/service-name=${importedService}`);
  return (await server.call<{ items: unknown[] }>('GET', `${slicesPath}?labelSelector=${selector}`)).items.length > 0;
}

/** Returns the API server's own count of the requests that write EndpointSlices, even if they changed nothing. */
export async function sliceWritesOf(server: ApiServer): Promise<number> {
  const writes = samplesOf(await server.call<string>('GET', '/metrics'), 'apiserver_request_total').filter(
    ({ labels }) => labels.resource === 'endpointslices' && !['GET', 'LIST', 'WATCH'].includes(labels.verb ?? ''),
  );
  if (writes.length === 0) throw new Error('The API server reports no writes of EndpointSlices in its metrics.');
  return sumOf(writes);
}
