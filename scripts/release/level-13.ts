import { ManifestClient } from '../../src/client/index.ts';
import type { RegistryCapture } from '../../src/state/registry/snapshot.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { registration } from '../../test/harness/rest.ts';
import { waitFor } from '../../test/harness/wait-for.ts';
import { longTtl } from './steps.ts';

/** Leaves behind two services with one native name, a departure with its spelling, and a drain that level 12 would allow. */
export async function writeSpellings(url: string, client: ManifestClient, prefix: string): Promise<void> {
  const node = { name: `spelled-${prefix}`, address: '192.0.2.11', meta: {}, version: '1.0.0' };
  const host = (service: object | null) => callAsAdmin(url, 'PUT', 'agent/hosted', { node, service, checks: [] });
  await host(null);
  await host({ Name: `pay_${prefix}`, ID: 'staying', Port: 19_499 });
  const { name, id } = await host({ Name: `pay_${prefix}`, ID: 'leaving', Port: 19_498 });
  await callAsAdmin(url, 'DELETE', `services/${name}/${id}`);
  await client.register(registration(name, 'native', { ttl: longTtl, metadata: { min_up: 1 } }));
  const refusal = await client.setMaintenance({ name, id: 'native', draining: true }).catch((error) => error);
  if (refusal.code !== 'too_few_instances') throw new Error('The guard has not refused a drain.', { cause: refusal });
}

/** Leaves behind a tombstone with the shortened name of a node, and a roster that counts a restarted process once. */
export async function writeRemovals(client: ManifestClient, prefix: string): Promise<void> {
  const owned = { name: `long-node-${prefix}`, id: 'one' };
  await client.register(registration(owned.name, owned.id, { metadata: { manifest_owner_node: 'n'.repeat(300) } }));
  await client.setMaintenance({ ...owned, draining: true, restart: true });
  await client.deregister(owned);

  const name = `twins-${prefix}`;
  const start = (id: string) =>
    client.register(registration(name, id, { ttl: longTtl, interfaces: { REST: 'http://192.0.2.12:80' } }));
  await start('crashed');
  await client.deregister({ name, id: 'crashed', reason: 'exit code 7' });
  for (const id of ['first', 'second']) await start(id);
}

/**
 * Gives the roster of one service to another. No request can make the rosters of one release differ, and only such a
 * difference makes a member write an alignment into the log.
 */
export function withMovedRoster(capture: RegistryCapture, from: string, to: string): RegistryCapture {
  const rosters = capture.rosters.map((line) => (line.service === from ? { ...line, service: to } : line));
  return { ...capture, rosters };
}

/** Waits until a member has got back the roster of a service that needs attention. */
export async function untilAligned(url: string, name: string): Promise<void> {
  const client = new ManifestClient(url, { discover: false });
  const findProblem = async () => (await client.overview()).problems.find(({ service }) => service === name);
  await waitFor(findProblem, { timeoutMs: 60_000, what: 'the alignment' }).finally(() => client.close());
}
