import { isIP } from 'node:net';
import { inNetworks } from '../../shared/base/networks.ts';
import type { Machine } from './machine.ts';

export const isPrivate = inNetworks([
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '198.18.0.0/15',
  'fc00::/7',
]);
export const isLinkLocal = inNetworks(['169.254.0.0/16', 'fe80::/10']);
export const isLoopbackAddress = inNetworks(['127.0.0.0/8', '::1']);

/** IPv4 addresses come first. */
export function usableAddresses(machine: Machine, isWanted = (_name: string) => true): readonly string[] {
  const addresses = machine.addresses.filter((each) => isWanted(each.interface)).map(({ address }) => address);
  return addresses.filter((address) => !isLinkLocal(address)).sort((a, b) => isIP(a) - isIP(b));
}
