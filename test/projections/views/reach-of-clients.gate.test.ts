/** The reports must mean the same instances by an environment as a real client does. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';
import { useVirtualTime } from '../../virtual-time.ts';

useVirtualTime();

const environments = ['production', 'staging', 'development', undefined] as const;
const states = ['absent', 'up', 'failed', 'drained'] as const;

/** Each combination is a service of its own. No service has an instance in development. */
const combinations = states.flatMap((unnamed) =>
  states.flatMap((production) =>
    states.flatMap((staging) =>
      [false, true].map((isShared) => ({
        name: `db-${unnamed}-${production}-${staging}-${isShared}`,
        unnamed,
        production,
        staging,
        isShared,
      })),
    ),
  ),
);

let running: Awaited<ReturnType<typeof startMember>>;
let ports = 8_000;

async function add(
  name: string,
  state: (typeof states)[number],
  environment?: string,
  isShared = false,
): Promise<void> {
  if (state === 'absent') return;
  const id = environment ?? 'unnamed';
  const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 600 };
  const lease = state === 'failed' && { permanent: false, ttl };
  await running.register(name, id, `127.0.0.1:${ports++}`, {
    metadata: { environment, ...(isShared && { manifest_shared: true }) },
    ...lease,
  });
  if (state === 'drained') await running.member.registry.setMaintenance({ name, id, draining: true });
}

async function read(path: string) {
  return JSON.parse(await (await fetch(`${running.url}/v1/${path}`)).text());
}

beforeAll(async () => {
  running = await startMember();
  await Promise.all(
    combinations.flatMap(({ name, unnamed, production, staging, isShared }) => [
      add(name, unnamed, undefined, isShared),
      add(name, production, 'production', isShared),
      add(name, staging, 'staging'),
      ...environments.map((environment) =>
        running.register(`${environment}-${name}`, 'a', `127.0.0.1:${ports++}`, {
          metadata: { environment, dependencies: [name] },
        }),
      ),
    ]),
  );
  await running.clock.advance(30_000);
});

afterAll(() => running.stop());

test.each(environments)('ready and why report whether a client in %s gets a working instance', async (environment) => {
  using client = new ManifestClient(running.url, { environment });
  const outcomes = new Set<string>();
  for (const { name, unnamed, production, staging } of combinations) {
    const outcome = await client.getService(name).then(
      ({ status, draining }) => (draining ? 'drained' : status),
      ({ code }) => code,
    );
    outcomes.add(outcome);
    const { ready } = await read(`services/${environment}-${name}/dependencies`);
    // A client uses a drained instance as its last resort. That instance works, although it does not count as serving.
    // But an environment is down if one of its instances has failed and none serves, and only production has two here.
    const getsStaging = environment === 'staging' && staging !== 'absent';
    const hasFailure = !getsStaging && [unnamed, production].includes('failed');
    const works = outcome === 'up' || (outcome === 'drained' && !hasFailure);
    expect.soft(ready, `${name}: ${outcome}`).toBe(works);
    // Without an environment, `why` is about all environments.
    if (!environment) continue;
    const { verdict } = await read(`why/${name}?environment=${environment}`);
    expect.soft(verdict?.serving > 0, `${name}: ${outcome}`).toBe(outcome === 'up');
  }
  expect([...outcomes]).toEqual(expect.arrayContaining(['up', 'unhealthy', 'service_not_found']));
});
