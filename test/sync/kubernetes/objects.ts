import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { EndpointSlice, Port, Service, SliceEndpoint } from '../../../src/sync/kubernetes/objects.ts';

export const http: Port = { name: 'http', port: 8080, protocol: 'TCP' };

export function service(
  name: string,
  labels: Record<string, string>,
  spec: Service['spec'] = {},
  namespace = 'shop',
): Service {
  return {
    metadata: { name, namespace, uid: `uid-${name}`, labels },
    spec: {
      ports: [{ ...http, port: 80 }],
      ...('chora-manifest/import' in labels ? {} : { selector: { app: name } }),
      ...spec,
    },
  };
}

export function pod(name: string, address: string, conditions: SliceEndpoint['conditions'] = {}): SliceEndpoint {
  return { addresses: [address], conditions, targetRef: { name } };
}

export function slice(
  name: string,
  endpoints: readonly SliceEndpoint[],
  more: Partial<EndpointSlice> = {},
): EndpointSlice {
  const labels = { 'kubernetes.io/service-name': 'web' };
  return { metadata: { name, namespace: 'shop', labels }, addressType: 'IPv4', ports: [http], endpoints, ...more };
}

export function record(id: string, address: string, more: Partial<InstanceRecord> = {}): InstanceRecord {
  const interfaces = { REST: `http://${address}` };
  return { name: 'db', id, status: 'up', metadata: {}, interfaces, ...more } as InstanceRecord;
}
