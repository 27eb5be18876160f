import { BlockList, isIP, SocketAddress } from 'node:net';
import { madeOnce } from './made-once.ts';
import { RecentMap } from './recent-map.ts';

/** One spelling for each IP address. An IPv4 address that is mapped into IPv6 is that IPv4 address. */
export function plainAddress(address: string): string {
  if (!address.includes(':') || isIP(address) === 0) return address;
  const shortest = new SocketAddress({ address: address.replace(/%.*/, ''), family: 'ipv6' }).address;
  return /^::ffff:([\d.]+)$/.exec(shortest)?.[1] ?? shortest;
}

/** Whether it is an IP address, with or without the length of a prefix, such as `10.0.0.0/8`. */
export function isNetwork(text: string): boolean {
  const [, address = '', prefix = '0'] = /^([\da-f:.]+)(?:\/(\d{1,3}))?$/i.exec(text) ?? [];
  return isIP(address) !== 0 && Number(prefix) <= (isIP(address) === 4 ? 32 : 128);
}

/** @param networks as `isNetwork` accepts them @returns whether an address is in one of them */
export function inNetworks(networks: readonly string[]): (address: string) => boolean {
  // In one list, `::/0` would include all of IPv4.
  const lists = { ipv4: new BlockList(), ipv6: new BlockList() };
  for (const network of networks) {
    const [address = '', prefix] = network.split('/');
    const family = familyOf(address);
    if (prefix === undefined) lists[family].addAddress(address, family);
    else lists[family].addSubnet(address, Number(prefix), family);
  }
  // A look into a list takes as long as a whole DNS query.
  return madeOnce(new RecentMap<string, boolean>(20_000), (given) => {
    const address = plainAddress(given);
    return isIP(address) !== 0 && lists[familyOf(address)].check(address, familyOf(address));
  });
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4';
}
