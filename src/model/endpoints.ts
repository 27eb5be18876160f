/** Where a program connects to. */
export interface Endpoint {
  /** A name in lower case or an IP address, without brackets. */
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

/** @param address a URL or `host:port` @returns `null` without a host and a port, as for a command */
export function endpointOf(address: string): Endpoint | null {
  const [, , scheme = '', ipv6, name, given] = hostAndPort.exec(address.toLowerCase()) ?? [];
  const host = ipv6 ?? name;
  const port = Number(given ?? defaultPorts[scheme]);
  return host !== undefined && port >= 1 && port <= 65_535 ? { host, port } : null;
}

/** `host:port`, with the brackets that an IPv6 address needs there. */
export function endpointText({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The interfaces that have a host and a port: REST first, then gRPC. The first one stands for its instance. */
export function endpointsOf(interfaces: Readonly<Record<string, string>>): InterfaceEndpoint[] {
  return [...new Set(['REST', 'gRPC', ...Object.keys(interfaces)])].flatMap((type) => {
    const address = interfaces[type] ?? '';
    const endpoint = type === 'CLI' ? null : endpointOf(address);
    return endpoint ? { ...endpoint, type, isSecure: /^(https|grpcs|wss):/i.test(address) } : [];
  });
}
