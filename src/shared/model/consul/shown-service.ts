import type { ShownService } from '../../replicated/consul/compat.ts';
import { endpointsOf } from '../../replicated/endpoints.ts';
import type { Instance } from '../../replicated/machine.ts';
import { defaultWeight, inService, maxWeight } from '../../replicated/maintenance.ts';

/** Returns an instance as Consul's API and DNS show it, or `null` for a native instance without a host and a port. */
export function shownService({ registration, maintenance = inService }: Instance): ShownService | null {
  const { name, id, version, interfaces, metadata, compat } = registration;
  const passing = Math.ceil(maintenance.weight / defaultWeight);
  if (compat) {
    const { weights } = compat.consul;
    // The registered weights are shown, unless an operator has given the instance another weight.
    const isOwn = Math.min(weights.passing * defaultWeight, maxWeight) === maintenance.weight;
    return isOwn ? compat.consul : { ...compat.consul, weights: { ...weights, passing } };
  }
  const [endpoint] = endpointsOf(interfaces, metadata);
  if (!endpoint) return null;
  const meta: [string, string][] = [];
  for (const key of Object.keys(metadata))
    if (typeof metadata[key] !== 'object') meta.push([key, String(metadata[key])]);
  meta.push(['version', version], ['secure', String(endpoint.isSecure)]);
  return {
    id,
    name,
    address: endpoint.host,
    port: endpoint.port,
    tags: metadata.tags ?? [],
    meta: Object.fromEntries(meta),
    weights: { passing, warning: 1 },
    others: {},
  };
}
