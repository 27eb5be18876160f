/** Writes the further environments and the limited readers of feature level 14. */

import { newHostToken } from '../../src/cli/setup/enrolment.ts';
import type { ManifestClient } from '../../src/client/index.ts';
import { hashOf } from '../../src/server/api/access/secrets.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { registration } from '../../test/harness/rest.ts';
import { longTtl, refused } from './steps.ts';

const [separate, preview] = ['staging-qa', 'pr-12-on-staging'] as const;

const instanceIn = (name: string, id: string, environment: string | undefined) =>
  registration(name, id, { ttl: longTtl, metadata: { environment, min_up: 1 } });

/** Causes each command that can store a further environment, and each move of an id between environments. */
export async function writeEnvironments(url: string, client: ManifestClient, prefix: string): Promise<void> {
  const name = `further-${prefix}`;
  const start = (id: string, environment?: string) => client.register(instanceIn(name, id, environment));

  await start('base', 'staging');
  await refused('validation_error', start('base', preview));
  await start('separate');
  await refused('validation_error', start('separate', preview));
  await start('separate', separate);
  await refused('validation_error', start('separate', 'staging'));
  await client.expect({ name, environment: separate, count: 2 });

  // A preview has no minimum, and passes no drain on to the instance that takes its id.
  for (const id of ['preview', 'displaced']) {
    await start(id, preview);
    await client.setMaintenance({ name, id, draining: true, min_up: 1 });
  }
  await start('displaced', 'staging');

  for (const environment of [separate, preview]) {
    const claim = `claim-in-${environment}`;
    await callAsAdmin(url, 'PUT', `locks/${name}/claims/${claim}`, { environment, ttl: 3_600 });
  }
  await callAsAdmin(url, 'POST', `locks/${name}/revoke`, { environment: preview });

  const source = { kind: 'kubernetes', holder: 'sync-1', holder_id: name.padEnd(24, '0') };
  const times = { takeover_after: 600, unknown_after: 3_600, remove_after: 86_400 };
  const { lease_id } = await callAsAdmin(url, 'PUT', `sources/${name}`, { ...source, ...times });
  const put = [registration(name, `${name}-pod`, { metadata: { environment: preview } })];
  await callAsAdmin(url, 'POST', `sources/${name}/changes`, { lease_id, put, in_sync: true });
}

/**
 * Leaves behind three tokens that read only the service of `writeEnvironments`, and returns their secrets. One was created
 * with that limit, one got it by an update, and one from an invitation.
 */
export async function writeReaders(url: string, client: ManifestClient, prefix: string): Promise<object> {
  const name = `previewed-${prefix}`;
  const limits = { read_services: [`further-${prefix}`], environments: ['pr-*-on-staging'] };
  const create = async (kind: string, rights: object) =>
    (await callAsAdmin(url, 'POST', 'tokens', { name: `${kind}-${prefix}`, write: [name], ...rights })).token;

  const created = await create('reader', limits);
  await client.register(instanceIn(name, 'own', preview), { authToken: created });
  await client.register(instanceIn(name, 'foreign', separate));
  await refused('forbidden', client.deregister({ name, id: 'foreign' }, { authToken: created }));
  await client.setMaintenance({ name, id: 'own', weight: 5 }, { authToken: created });

  const updated = await create('updated-reader', {});
  await callAsAdmin(url, 'PATCH', `tokens/updated-reader-${prefix}`, limits);

  const [node, enrolled] = [`reading-${prefix}`, newHostToken()];
  const offer = { nodes: node, write: [name], ...limits };
  const { invitation } = await callAsAdmin(url, 'POST', 'node-invitations', offer);
  await callAsAdmin(url, 'POST', 'enrolments', {
    secret: invitation.split('.')[1],
    node,
    token_hash: hashOf(enrolled),
  });
  return { created, updated, enrolled };
}
