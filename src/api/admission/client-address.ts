import { isIPv6 } from 'node:net';

/**
 * What one client is for per-client limits: an IPv4 address, or the first 64 bits of an IPv6 address, as every host may
 * have all addresses that begin with them.
 * @param address without a port. A connection that was closed has none
 */
export function clientOf(address = ''): string {
  if (!address.includes(':')) return address;
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(address)?.[1];
  if (mapped !== undefined) return mapped;
  if (!isIPv6(address)) return address;
  const [before = '', after] = address.split('::');
  const groups = before.split(':');
  // "::" stands for as many zeros as are missing.
  if (after !== undefined) {
    const zeros = 8 - (before === '' ? 0 : groups.length) - (after === '' ? 0 : after.split(':').length);
    groups.splice(before === '' ? 0 : groups.length, before === '' ? 1 : 0, ...Array<string>(zeros).fill('0'));
    groups.push(...after.split(':'));
  }
  return `${groups.slice(0, 4).join(':')}::/64`;
}
