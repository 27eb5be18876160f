/** Whether a host name or address means the machine on which it is used. @param host IPv6 addresses with or without brackets */
export function isLoopback(host: string): boolean {
  return /^(localhost|.*\.localhost|127\.[\d.]+|\[?::1\]?)$/i.test(host);
}

/**
 * The address of a member for a browser that uses another one under `hostname`. Members on one machine may advertise
 * `localhost`, which from elsewhere is another machine.
 */
export function addressFrom(hostname: string, address: string): string {
  if (!URL.canParse(address)) return address;
  const url = new URL(address);
  if (isLoopback(url.hostname) && !isLoopback(hostname)) url.hostname = hostname;
  return url.origin;
}
