import { bestSource, sourcesTowards } from '../../base/own-address.ts';
import { RegistryError } from '../../model/errors.ts';

/**
 * Chooses the host at which other machines reach a server. `own_host.py` has the same rule for Python.
 * @param bound the address on which the server listens, if it is known
 * @param members the URLs or gRPC addresses of members
 * @throws RegistryError `service_unavailable` if this machine has no route to a member
 */
export async function ownHost(bound: string | undefined, members: readonly string[]): Promise<string> {
  if (bound && bound !== '0.0.0.0' && bound !== '::') return bound;
  if (process.env.MANIFEST_ADDRESS) return checkedHost(process.env.MANIFEST_ADDRESS);
  for (const family of bound === '0.0.0.0' ? ([4] as const) : ([4, 6] as const)) {
    const hosts = (await Promise.all(members.map((member) => sourcesTowards(member, family)))).flat();
    const host = bestSource(hosts) ?? hosts[0];
    if (host) return host;
  }
  const message = `The address of this service is unknown, because no route leads from its server to a member. Check the addresses of the members, or set MANIFEST_ADDRESS.`;
  throw new RegistryError('service_unavailable', message);
}

function checkedHost(value: string): string {
  const host = value.replace(/^\[(.*)\]$/, '$1');
  if (/^[\w.-]+$/.test(host) || process.getBuiltinModule('node:net').isIPv6(host)) return host;
  const message = 'MANIFEST_ADDRESS must be a host name or an IP address without a port, such as 10.0.0.7.';
  throw new RegistryError('invalid_parameter', message, { field: 'MANIFEST_ADDRESS' });
}
