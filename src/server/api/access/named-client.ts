import { isIP } from 'node:net';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { plainAddress } from '../../../shared/base/networks.ts';
import type { Caller } from './credentials.ts';

/**
 * Returns the client that the proxies of a request name. Anybody can send these headers, so the result must grant no right.
 * The first address is that of the client, and later ones are those of further proxies. Loopback names no machine.
 */
export function namedClientOf(caller: Caller): string | undefined {
  const entries =
    caller.header('x-forwarded-for')?.split(',') ??
    caller.header('forwarded')?.match(/(?<=\bfor=)[^;,]+/gi) ??
    caller.header('x-real-ip')?.split(',');
  return entries?.map(addressIn).find((address) => isIP(address) !== 0 && !isUnusable(address));
}

/** Some proxies add quotes, brackets or the client's port. */
function addressIn(entry: string): string {
  const text = entry.trim().replaceAll('"', '');
  const [, ipv6, ipv4] = /^(?:\[(.+)\]|([\d.]+))(?::\w+)?$/.exec(text) ?? [];
  return plainAddress(ipv6 ?? ipv4 ?? text);
}

function isUnusable(address: string): boolean {
  return isLoopback(address) || address === '0.0.0.0' || address === '::';
}
