export interface Endpoint {
  /** A host name in lower case, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
}

export interface InterfaceEndpoint extends Endpoint {
  readonly type: string;
  readonly isSecure: boolean;
}

const defaultPorts: Readonly<Record<string, number>> = { http: 80, https: 443, ws: 80, wss: 443 };

const hostAndPort =
  /^(?:(dns):\/\/\/|([a-z][a-z\d+.-]*):\/\/(?:[^/?#@]*@)?)?(?:\[([\da-f:.]{2,45})\]|([\w.-]{1,253}))(?::(\d{1,5}))?(?:[/?#]|$)/;

/**
 * Extracts the host and the port from the address of an interface.
 * @param address a URL or `host:port`
 * @returns `null` if the address lacks a host or a port, for example if it is a shell command
 */
export function endpointOf(address: string): Endpoint | null {
  const [, , scheme = '', ipv6, name, given] = hostAndPort.exec(address.toLowerCase()) ?? [];
  const host = ipv6 ?? name;
  const port = Number(given ?? defaultPorts[scheme]);
  return host !== undefined && port >= 1 && port <= 65_535 ? { host, port } : null;
}

/** Formats an endpoint as `host:port`, with brackets around an IPv6 address. */
export function endpointText({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** This metadata key names the interface that DNS and Consul's API show for an instance. */
export const mainInterfaceKey = 'main_interface';

/**
 * Lists the interfaces that have a host and a port: the interface that the metadata names first, then REST, then gRPC,
 * then the others. Callers that need a single address for an instance use the first entry.
 */
export function endpointsOf(
  interfaces: Readonly<Record<string, string>>,
  metadata?: Readonly<Record<string, unknown>>,
  limit = Number.POSITIVE_INFINITY,
): InterfaceEndpoint[] {
  const main = metadata?.[mainInterfaceKey];
  const first = typeof main === 'string' && Object.hasOwn(interfaces, main) ? main : 'REST';
  const endpoints: InterfaceEndpoint[] = [];
  for (const type of [first, 'REST', 'gRPC', ...Object.keys(interfaces)]) {
    const address = interfaces[type];
    if (!address || type === 'CLI' || endpoints.some((known) => known.type === type)) continue;
    const found = endpointOf(address);
    if (found)
      endpoints.push({ host: found.host, port: found.port, type, isSecure: /^(https|grpcs|wss):/i.test(address) });
    if (endpoints.length === limit) break;
  }
  return endpoints;
}
