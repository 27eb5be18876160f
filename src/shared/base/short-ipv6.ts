/** Returns the shortest form of an IPv6 address, without brackets. @throws TypeError if the text is no such address */
export function shortenIpv6(address: string): string {
  return new URL(`http://[${address}]`).hostname.slice(1, -1);
}
