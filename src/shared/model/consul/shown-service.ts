import type { ShownService } from '../../replicated/consul/compat.ts';
import { endpointsOf } from '../../replicated/endpoints.ts';
import type { Instance } from '../../replicated/machine.ts';
import { hideUrlSecrets } from '../../replicated/metadata-secrets.ts';
import { consulServiceOf } from './updated-service.ts';

/**
 * Returns an instance as Consul's API and DNS show it, or `null` for a native instance without a host and a port. The weights
 * are the registered ones, and `weights.ts` has those that apply.
 */
export function shownService({ registration }: Pick<Instance, 'registration'>): ShownService | null {
  const service = consulServiceOf(registration);
  if (service) return service;
  const { name, id, version, interfaces, metadata } = registration;
  const [endpoint] = endpointsOf(interfaces, metadata);
  if (!endpoint) return null;
  const meta: [string, string][] = [];
  for (const key of Object.keys(metadata))
    if (typeof metadata[key] !== 'object') meta.push([key, hideUrlSecrets(String(metadata[key]))]);
  meta.push(['version', version], ['secure', String(endpoint.isSecure)]);
  return {
    id,
    name,
    address: endpoint.host,
    port: endpoint.port,
    tags: metadata.tags ?? [],
    meta: Object.fromEntries(meta),
    weights: { passing: 1, warning: 1 },
    others: {},
  };
}
