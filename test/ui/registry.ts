import { ManifestClient } from '../../src/client/index.ts';
import type { RegistrationBody } from '../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../src/testing/index.ts';
import { patienceMs, waitFor } from '../harness/wait-for.ts';
import { adminToken, startSecured } from '../server/security/secured.ts';

const atOnce = 50;

/** A registry with these instances. */
export async function startWith(instances: readonly RegistrationBody[]) {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  for (let i = 0; i < instances.length; i += atOnce) {
    const registerSome = () => Promise.all(instances.slice(i, i + atOnce).map((instance) => client.register(instance)));
    // A busy machine can pause the registry, which then rejects requests that were waiting.
    await waitFor(registerSome, { what: 'the registrations' });
  }
  return Object.assign(client, {
    url: registry.url,
    grpcAddress: registry.grpcAddress,
    advance: registry.advance,
    [Symbol.asyncDispose]: async () => {
      client.close();
      await registry.close();
    },
  });
}

/** Starts a real member without TLS, for the features that the test registry lacks, such as DNS and access control. */
export async function startMemberWith(instances: readonly RegistrationBody[], flags: Record<string, string> = {}) {
  const { restPort, stop } = await startSecured({ secure: 'false', ...flags });
  const url = `http://127.0.0.1:${restPort}`;
  const client = new ManifestClient(url, { authToken: adminToken, timeoutMs: patienceMs });
  for (const instance of instances) await client.register(instance);
  return {
    url,
    client,
    async createToken(name: string, write: readonly string[]): Promise<string> {
      const headers = { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' };
      const response = await fetch(`${url}/v1/tokens`, {
        method: 'POST',
        headers,
        body: JSON.stringify({ name, write }),
      });
      return ((await response.json()) as { token: string }).token;
    },
    [Symbol.asyncDispose]: async () => {
      client.close();
      await stop();
    },
  };
}

/** Long enough for the slowest machine. */
export const longLease = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };

/** This lease is for instances that must fail. It takes a second of CPU time to advance the clock by 1,000 s. */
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
