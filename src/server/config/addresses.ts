import type { MemberOptions } from './member-options.ts';

/** Whether the host stands for all network interfaces. Clients cannot connect to such an address. */
export function isEveryInterface(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

/** Every host name under which web pages may reach this member, in lower case. */
export function hostNamesOf({ host, restAddress, nodeId, peers, allowedHosts }: MemberOptions): string[] {
  const addresses = [host, restAddress.replace(/^https?:\/\//i, ''), peers.get(nodeId) ?? ''];
  return [...addresses.map((address) => address.replace(/[:/].*$/, '').toLowerCase()), ...allowedHosts];
}
