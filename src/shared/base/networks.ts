import { BlockList, isIP, SocketAddress } from 'node:net';
import { memoize } from './memoize.ts';
import { RecentTexts } from './recent-map.ts';

/** Returns the canonical form of an IP address. An IPv4-mapped IPv6 address becomes the plain IPv4 address. */
export function plainAddress(address: string): string {
  if (!address.includes(':') || isIP(address) === 0) return address;
  const shortest = new SocketAddress({ address: address.replace(/%.*/, ''), family: 'ipv6' }).address;
  return /^::ffff:([\d.]+)$/.exec(shortest)?.[1] ?? shortest;
}

/** Whether the text is an IP address or a CIDR range, such as `10.0.0.0/8`. */
export function isNetwork(text: string): boolean {
  const [, address = '', prefix = '0'] = /^([\da-f:.]+)(?:\/(\d{1,3}))?$/i.exec(text) ?? [];
  return isIP(address) !== 0 && Number(prefix) <= (isIP(address) === 4 ? 32 : 128);
}

/**
 * Returns a test for whether an IP address is in one of the networks.
 * @param networks addresses or CIDR ranges that `isNetwork` accepts
 */
export function inNetworks(networks: readonly string[]): (address: string) => boolean {
  // Each family has its own list, because in a shared list `::/0` would include all of IPv4.
  const lists = { ipv4: new BlockList(), ipv6: new BlockList() };
  for (const network of networks) {
    const [address = '', prefix] = plainNetwork(network).split('/');
    const family = familyOf(address);
    if (prefix === undefined) lists[family].addAddress(address, family);
    else lists[family].addSubnet(address, Number(prefix), family);
  }
  // Results are cached, because one `BlockList` check takes as long as serving a whole DNS query. A proxy's
  // header can name a long text in place of an address.
  return memoize(new RecentTexts<boolean>(20_000, ({ length }) => 1 + Math.floor(length / 64)), (given: string) => {
    const address = plainAddress(given);
    return isIP(address) !== 0 && lists[familyOf(address)].check(address, familyOf(address));
  });
}

/** Addresses are checked in their plain form, so a network of IPv4-mapped addresses must become an IPv4 network too. */
function plainNetwork(network: string): string {
  const [address = '', prefix = '128'] = network.split('/');
  const plain = plainAddress(address);
  return familyOf(plain) !== familyOf(address) && Number(prefix) >= 96 ? `${plain}/${Number(prefix) - 96}` : network;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4';
}
