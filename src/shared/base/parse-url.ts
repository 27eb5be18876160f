/**
 * Returns `null` if the text is not a URL. The static methods of `URL` cannot replace this function. In Node.js 20,
 * `canParse` rejects a host such as `bücher.test` once its caller is optimised, and `parse` is missing in some browsers.
 */
export function parseUrl(text: string, base?: string | URL): URL | null {
  try {
    return new URL(text, base);
  } catch {
    return null;
  }
}

/** Returns the shortest form of an IPv6 address, without brackets. @throws TypeError if the text is no such address */
export function shortenIpv6(address: string): string {
  return new URL(`http://[${address}]`).hostname.slice(1, -1);
}
