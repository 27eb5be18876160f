/** Which instances xDS can offer to its clients. The xDS server, the registration warnings and the web UI share this rule. */

import { shortenIpv6 } from '../../base/short-ipv6.ts';
import { type Endpoint, endpointOf } from '../../replicated/endpoints.ts';

/**
 * The reason why xDS cannot offer an instance:
 *
 * - `no_interface`: the instance lacks the interface.
 * - `no_port`: the interface is not a host with a port.
 * - `host_name`: the host is not an IP address. gRPC clients and Envoy reject a whole service if one endpoint has a name.
 */
export type XdsObstacle = 'no_interface' | 'no_port' | 'host_name';

type Interfaces = Readonly<Record<string, string>>;

/** Returns why xDS cannot offer an interface of an instance, or `null` if it can. The parameters are those of `xdsEndpointOf`. */
export function xdsObstacleOf(interfaces: Interfaces, type?: string): XdsObstacle | null {
  const found = examine(addressOf(interfaces, type));
  return typeof found === 'string' ? found : null;
}

/**
 * Returns the IP address and the port that xDS offers for an instance. Equal addresses have the same text.
 * @param type the interface that a client has named, in any case. Without it, the client gets the interface `gRPC`
 */
export function xdsEndpointOf(interfaces: Interfaces, type?: string): Endpoint | null {
  const found = examine(addressOf(interfaces, type));
  return typeof found === 'string' ? null : found;
}

/** A name cannot have a dot in its interface, so a hyphen stands for it, as in the labels of versions. */
const labelOf = (type: string): string => type.toLowerCase().replaceAll('.', '-');

function addressOf(interfaces: Interfaces, type: string | undefined): string | undefined {
  if (type === undefined) return interfaces.gRPC;
  if (Object.hasOwn(interfaces, type)) return interfaces[type];
  const label = labelOf(type);
  return Object.entries(interfaces).find(([each]) => labelOf(each) === label)?.[1];
}

function examine(address: string | undefined): Endpoint | XdsObstacle {
  if (address === undefined) return 'no_interface';
  const endpoint = endpointOf(address);
  if (!endpoint) return 'no_port';
  const host = ipAddressOf(endpoint.host);
  return host === null ? 'host_name' : { host, port: endpoint.port };
}

const octet = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const ipv4 = new RegExp(`^${octet}(?:\\.${octet}){3}$`);
const mappedIpv4 = /^::ffff:([\da-f]{1,4}):([\da-f]{1,4})$/;

/** Clients reject a service that has one address twice, and an IPv6 address has many spellings. So this returns the shortest. */
function ipAddressOf(host: string): string | null {
  if (host === 'localhost') return '127.0.0.1';
  if (!host.includes(':')) return ipv4.test(host) ? host : null;
  let shortest: string;
  try {
    shortest = shortenIpv6(host);
  } catch {
    return null;
  }
  const halves = mappedIpv4.exec(shortest)?.slice(1);
  if (!halves) return shortest;
  return halves
    .map((half) => Number.parseInt(half, 16))
    .flatMap((half) => [half >> 8, half & 0xff])
    .join('.');
}
