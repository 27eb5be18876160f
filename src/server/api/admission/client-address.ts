import { isIPv6 } from 'node:net';

/**
 * Returns the key that identifies a client for per-client limits: its IPv4 address, or the first 64 bits of its IPv6
 * address, because one host can own a whole /64 network.
 * @param address the remote address without a port; it is undefined for a closed connection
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
