/** This file writes the data that feature level 15 adds. It uses its own member, because it fills the quota of sessions. */

import type { ManifestClient } from '../../src/client/index.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import { sameTargets } from '../../src/shared/replicated/nodes/hosted-checks.ts';
import { asAdmin, callAsAdmin } from '../../test/harness/released-level-9.ts';
import { call, registration } from '../../test/harness/rest.ts';
import { type SingleMember, withSingleMember } from './single-member.ts';
import { hostService, longTtl, nodeOf, refused, shortTtl, until, untilExpired } from './steps.ts';

const preview = 'pr-15-on-staging';

/** The sessions get a sixteenth of this quota, which is room for more than the 100 similar sessions that count as rare. */
const smallQuota = { MANIFEST_MAX_STATE_BYTES: String(2 * 1024 ** 2) };

/** The snapshot has the whole first round of writes, and only the log has the second one. */
export function writeLevelFifteen(target: string): Promise<void> {
  return withSingleMember(target, async (member) => {
    await member.start(latestLevel, { ...smallQuota, MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20' });
    await writeRound(member, 'in-snapshot');
    await untilSnapshot(member.url);
    await member.stop();
    await member.start(latestLevel, smallQuota);
    await writeRound(member, 'in-log');
    member.saveBackup('backup.snapshot');
  });
}

async function writeRound(member: SingleMember, prefix: string): Promise<void> {
  const { url, client } = member;
  await writeProcesses(member, prefix);
  await writeYieldingPreviews(url, client, prefix);
  await writeLostDependencies(client, prefix);
  await writeReserves(url, prefix);
}

/** This function waits for a snapshot that has all earlier writes. */
async function untilSnapshot(url: string): Promise<void> {
  const figures = async () => (await callAsAdmin(url, 'GET', 'cluster')).members[0];
  const written = (await figures()).applied_index;
  await until('a snapshot', async () => {
    await callAsAdmin(url, 'PUT', 'kv/filler', 'x');
    return (await figures()).figures?.snapshot_index >= written;
  });
}

/** The first letter of an id names its host, and the ids of one host belong to one process. */
async function writeProcesses(member: SingleMember, prefix: string): Promise<void> {
  const { client } = member;
  const [restarted, maintained] = [`restarted-${prefix}`, `maintained-${prefix}`];
  const host = (Name: string, ID: string, fields: object = {}) => {
    const service = { Name, ID: `${Name}-${ID}`, Port: 19_499, Meta: Name === restarted ? { min_up: '2' } : {} };
    const compared = ID.endsWith('1') ? {} : { check_targets: sameTargets };
    return hostService(member, nodeOf(ID.charAt(0), prefix), { service, ...compared, ...fields });
  };

  await host(restarted, 'a1');
  const newest = await host(restarted, 'a2');
  const other = await host(restarted, 'b1');
  await refused('too_few_instances', client.setMaintenance({ ...other, draining: true }));
  await host(restarted, 'c1');
  await client.setMaintenance({ ...newest, draining: true, restart: true, run: { id: 'first' } });
  await host(restarted, 'a3');

  for (const id of ['a1', 'a2', 'a3']) await host(maintained, id);
  await host(maintained, 'a2', { maintenance: 'a new disk' });
}

/** A token for production takes an id from a preview, and the preview is refused the id of a restart. */
async function writeYieldingPreviews(url: string, client: ManifestClient, prefix: string): Promise<void> {
  const name = `yielding-${prefix}`;
  const instanceIn = (environment: string, id: string) =>
    registration(name, id, { ttl: longTtl, metadata: { environment } });
  const rights = { name, write: [name], environments: ['production'] };
  const { token: authToken } = await callAsAdmin(url, 'POST', 'tokens', rights);

  await client.register(instanceIn(preview, 'taken'));
  await client.register(instanceIn('production', 'taken'), { authToken });

  await client.register(instanceIn('production', 'reserved'));
  await client.setMaintenance({ name, id: 'reserved', draining: true, restart: true });
  await client.deregister({ name, id: 'reserved' });
  await refused('validation_error', client.register(instanceIn(preview, 'reserved')));
}

async function writeLostDependencies(client: ManifestClient, prefix: string): Promise<void> {
  const name = `lost-${prefix}`;
  await client.register(registration(name, 'only', { ttl: shortTtl, metadata: { dependencies: ['db', 'queue'] } }));
  await untilExpired(client, name, 'only');
}

/** Sessions with a TTL of a day fill the quota. Then one session of each reserve takes a lock. */
async function writeReserves(url: string, prefix: string): Promise<void> {
  const createResult = () => call(url, 'PUT', '/v1/session/create', { Name: 'result', TTL: '24h' }, asAdmin);
  let status = 200;
  while (status === 200) ({ status } = await createResult());
  if (status !== 429) throw new Error(`A session got the status ${status} before the quota was full.`);
  for (const [reserve, TTL] of Object.entries({ short: '60s', rare: '1h' })) {
    const Name = `${reserve}-${prefix}`;
    const { ID } = await callAsAdmin(url, 'PUT', 'session/create', { Name, TTL });
    await callAsAdmin(url, 'PUT', `kv/${Name}?acquire=${ID}`, 'held');
  }
}
