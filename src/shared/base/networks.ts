import { BlockList, isIP, SocketAddress } from 'node:net';

const mappedAddresses = new BlockList();
mappedAddresses.addSubnet('::ffff:0:0', 96, 'ipv6');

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
  // A `BlockList` takes microseconds even if it is empty, and most members trust no proxy.
  if (networks.length === 0) return () => false;
  // Each family has its own list, because in a shared list `::/0` would include all of IPv4.
  const lists = { ipv4: new BlockList(), ipv6: new BlockList() };
  for (const network of networks) {
    const [address = '', prefix] = plainNetwork(network).split('/');
    const family = familyOf(address);
    if (prefix === undefined) lists[family].addAddress(address, family);
    else lists[family].addSubnet(address, Number(prefix), family);
  }
  return (given) => {
    if (isIP(given) === 0) return false;
    // `BlockList` misreads a long address that has a zone.
    const address = given.replace(/%.*/, '');
    const family = familyOf(address);
    // A list of IPv4 networks also matches their IPv4-mapped addresses. `plainAddress` would take several times as long.
    const list = family === 'ipv4' || mappedAddresses.check(address, family) ? lists.ipv4 : lists.ipv6;
    return list.check(address, family);
  };
}

/** IPv4-mapped addresses are checked against the IPv4 networks, so a network of such addresses must become one. */
function plainNetwork(network: string): string {
  const [address = '', prefix = '128'] = network.split('/');
  const plain = plainAddress(address);
  return familyOf(plain) !== familyOf(address) && Number(prefix) >= 96 ? `${plain}/${Number(prefix) - 96}` : network;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4';
}
