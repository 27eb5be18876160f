/** Returns a host without the brackets that an IPv6 address has in a URL. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}

/** Returns the host of `HOST:PORT`, without brackets. */
export function withoutPort(address: string): string {
  return withoutBrackets(address.replace(/:\d+$/, ''));
}

/**
 * Returns a clause for the error about a URL or a `HOST:PORT` whose brackets are wrong, or else an empty text. The clause quotes
 * nothing, because an address can contain a password.
 */
export function adviseOnBrackets(address: string): string {
  const [, authority = ''] = /^(?:[a-z]+:\/\/)?(?:[^/?#]*@)?([^/?#]*)/i.exec(address) ?? [];
  const isIpv6 = authority.includes('::') || authority.split(':').length >= 8;
  if (!isIpv6) return /[[\]]/.test(authority) ? '; remove the brackets, which are only for IPv6 addresses' : '';
  if (/^\[[^[\]]+\](:\w*)?$/.test(authority)) return '';
  return '; put an IPv6 address in one pair of brackets, with the port after them, as in [fd00::1]:PORT';
}

/** Works like `adviseOnBrackets` for a host that has no port, and so needs no brackets. */
export function adviseOnBracketsOfHost(host: string): string {
  return /[[\]]/.test(host) ? '; remove the brackets, which an IPv6 address needs only before a port' : '';
}
