import { lookup } from 'node:dns/promises';

/**
 * The address to listen on for a host. `localhost` can have two, and Fastify would open a second server for the other one,
 * which has none of our limits.
 */
export async function oneAddressOf(host: string): Promise<string> {
  if (host.toLowerCase() !== 'localhost') return host;
  const addresses = await lookup(host, { all: true });
  return (addresses.find(({ family }) => family === 4) ?? addresses[0])?.address ?? host;
}
