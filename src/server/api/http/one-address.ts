import { lookup } from 'node:dns/promises';

/**
 * Returns the single address to listen on for a host. `localhost` can have two addresses, and Fastify would open a
 * second server for the other address, without Manifest's limits.
 */
export async function oneAddressOf(host: string): Promise<string> {
  if (host.toLowerCase() !== 'localhost') return host;
  const addresses = await lookup(host, { all: true });
  return (addresses.find(({ family }) => family === 4) ?? addresses[0])?.address ?? host;
}
