import { ManifestClient } from '../../src/client/index.ts';
import type { RegistrationBody } from '../../src/model/records.ts';
import { startTestRegistry } from '../../src/testing/index.ts';
import { waitFor } from '../process/wait-for.ts';

const atOnce = 50;

/** A registry with these instances. */
export async function startWith(instances: readonly RegistrationBody[]) {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  for (let i = 0; i < instances.length; i += atOnce) {
    const registerSome = () => Promise.all(instances.slice(i, i + atOnce).map((instance) => client.register(instance)));
    // A busy machine can pause the registry, which then rejects requests that were waiting.
    await waitFor(registerSome, { timeoutMs: 60_000, what: 'the registrations' });
  }
  return Object.assign(client, {
    url: registry.url,
    advance: registry.advance,
    [Symbol.asyncDispose]: async () => {
      client.close();
      await registry.close();
    },
  });
}

/** Long enough for the slowest machine. */
export const longLease = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };

/** For instances that are to fail. It takes a second of CPU time to advance the clock by 1,000 s. */
export const failingLease = { heartbeat_interval: 60, unhealthy_after: 180, remove_after: 360 };

export function instancesOf(
  name: string,
  count: number,
  { version = '1.0.0', metadata = {}, ttl = longLease }: Partial<RegistrationBody> = {},
): RegistrationBody[] {
  return Array.from({ length: count }, (_, i) => ({
    name,
    id: `${name}-${i + 1}`,
    version,
    interfaces: { REST: `http://10.0.0.${i + 1}:9000` },
    metadata,
    ttl,
  }));
}
