import type { ManifestClient } from '../../src/client/index.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { registration } from '../../test/harness/rest.ts';
import { longTtl } from './steps.ts';

/**
 * Causes a guarded drain, a refused drain and a forced drain. Leaves behind the drain of a restart whose instance has
 * deregistered, and a drained node with a hosted instance.
 */
export async function writeDrains(url: string, client: ManifestClient, prefix: string): Promise<void> {
  const name = `guarded-${prefix}`;
  for (const id of ['spare', 'forced', 'serving'])
    await client.register(registration(name, id, { metadata: { min_up: 2 }, ttl: longTtl }));
  await client.setMaintenance({ name, id: 'spare', draining: true, min_up: 1 });
  const refusal = await client.setMaintenance({ name, id: 'forced', draining: true }).catch((error) => error);
  if (refusal.code !== 'too_few_instances') throw new Error('The guard has not refused a drain.', { cause: refusal });
  await client.setMaintenance({ name, id: 'forced', draining: true, force: true, reason: 'a broken rack' });

  const restarting = { name: `restarting-${prefix}`, id: 'one' };
  await client.register(registration(restarting.name, restarting.id));
  await client.setMaintenance({ ...restarting, draining: true, restart: true });
  await client.deregister(restarting);

  const node = { name: `node-${prefix}`, address: '192.0.2.7', meta: { rack: 'r1' }, version: '1.0.0' };
  const check = {
    id: 'disk',
    name: 'Disk',
    notes: '',
    kind: 'script',
    status: 'passing',
    output: 'fine',
    of_node: true,
  };
  for (const service of [null, { Name: `hosted-${prefix}`, Port: 19_499 }])
    await callAsAdmin(url, 'PUT', 'agent/hosted', { node, service, checks: [check], maintenance: null });
  await client.setNodeMaintenance({ node: node.name, draining: true, reason: 'a new kernel', restart: true });
}
