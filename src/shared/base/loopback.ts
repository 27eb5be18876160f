/** Whether a host name or IP address refers to the local machine. IPv6 addresses may have brackets. */
export function isLoopback(host: string): boolean {
  return /^(localhost|.*\.localhost|127\.[\d.]+|\[?::1\]?)$/i.test(host);
}

export function isLoopbackUrl(address: string): boolean {
  return isLoopback(URL.parse(address)?.hostname ?? '');
}

/**
 * Returns a member's URL for a browser that reached the cluster under `hostname`. Members on one machine may advertise
 * `localhost`, which a remote browser cannot use, so it is replaced by `hostname`.
 */
export function addressFrom(hostname: string, address: string): string {
  const url = URL.parse(address);
  if (!url) return address;
  if (isLoopback(url.hostname) && !isLoopback(hostname)) url.hostname = hostname;
  return url.origin;
}
