import { isLoopback } from '../../base/loopback.ts';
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
  for (const family of bound === '0.0.0.0' ? (['udp4'] as const) : (['udp4', 'udp6'] as const)) {
    const hosts = (await Promise.all(members.map((member) => hostsTowards(member, family)))).flat();
    const host = hosts.find((each) => !isLoopback(each)) ?? hosts[0];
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

/** Connecting a UDP socket chooses a route and sends nothing, so this also works while the member is down. */
function hostsTowards(member: string, family: 'udp4' | 'udp6'): Promise<string[]> {
  const { hostname, port } = new URL(member.includes('://') ? member : `http://${member}`);
  const socket = process.getBuiltinModule('node:dgram').createSocket(family);
  return new Promise<string[]>((resolve) => {
    socket.on('error', () => resolve([])).on('connect', () => resolve([socket.address().address]));
    // Without `exclusive`, the workers of `node:cluster` would share one socket.
    socket.bind({ exclusive: true }, () => socket.connect(Number(port || 80), hostname.replace(/^\[|\]$/g, '')));
  }).finally(() => socket.close());
}
