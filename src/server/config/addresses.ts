import type { MemberOptions } from './member-options.ts';

/** `host:port`, with the brackets that an IPv6 address needs there (RFC 3986, section 3.2.2). */
export function addressOf(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Whether the host stands for all network interfaces. Clients cannot connect to such an address. */
export function isEveryInterface(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

/** Every host name under which web pages may reach this member, in lower case. */
export function hostNamesOf({ host, restAddress, nodeId, peers, allowedHosts }: MemberOptions): string[] {
  const addresses = [host, restAddress.replace(/^https?:\/\//i, ''), peers.get(nodeId) ?? ''];
  return [...addresses.map((address) => address.replace(/[:/].*$/, '').toLowerCase()), ...allowedHosts];
}
