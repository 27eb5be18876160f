/** Saves data that this version has written, which all later versions must read: `npm run fixtures`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { version } from '../../src/cli/version.ts';
import { ManifestClient } from '../../src/client/index.ts';
import { Cluster, clusterSecret, program } from '../../test/process/cluster.ts';
import { contentOf, releasedData } from '../../test/process/released-data.ts';
import { call, registration } from '../../test/process/rest.ts';
import { waitFor } from '../../test/process/wait-for.ts';

const cluster = await Cluster.start({ env: { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '50', MANIFEST_KEEP_ENTRIES: '5' } });
const client = new ManifestClient(cluster.urls);
const until = (what: string, look: () => Promise<boolean>) =>
  waitFor(async () => (await look()) || undefined, { timeoutMs: 60_000, what });

/** Every command that a client can cause. */
async function write(name: string): Promise<void> {
  const metadata = { description: 'Größe ✓', tags: ['a', 'b'], dependencies: ['db'], custom: { list: [1, null] } };
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
  for (const id of ['plain', 'updated', 'drained', 'deregistered']) {
    await client.register(registration(name, id, { metadata, ttl }));
  }
  await client.heartbeat({ name, id: 'plain' });
  await client.update({ name, id: 'updated', version: '1.1.0' });
  await client.setMaintenance({ name, id: 'drained', draining: true, weight: 7 });
  await client.deregister({ name, id: 'deregistered' });
  const short = { heartbeat_interval: 1, unhealthy_after: 1.1, remove_after: 1.2 };
  await client.register(registration(name, 'expired', { ttl: short }));
  await until('an expiry', async () => (await client.list({ name })).length === 3);
}

try {
  await write('in-snapshot');
  await until('snapshots', async () => {
    await call(cluster.url(0), 'PUT', '/v1/services/in-snapshot/plain/heartbeat');
    return (await cluster.status(0)).members.every(({ figures }) => figures?.snapshot_index);
  });
  await write('in-log');
  await cluster.sameState();
  const { directory } = cluster;
  writeFileSync(join(directory, 'expected.json'), JSON.stringify(await contentOf(cluster.url(0))));
  execFileSync(process.execPath, [program, 'snapshot', 'save', join(directory, 'backup.snapshot')], {
    env: { MANIFEST_URL: cluster.url(0), MANIFEST_CLUSTER_SECRET: clusterSecret },
  });
  // Both kinds of ends.
  await cluster.kill(0, 'SIGKILL');
  await Promise.all([cluster.kill(1, 'SIGTERM'), cluster.kill(2, 'SIGTERM')]);
  mkdirSync(releasedData, { recursive: true });
  const archive = join(releasedData, `${version}.tar.gz`);
  const files = ['expected.json', 'backup.snapshot', ...cluster.members.map(({ id }) => id)];
  execFileSync('tar', ['-czf', archive, '--exclude', 'LOG*', '-C', directory, ...files]);
  console.log(`Wrote ${archive}`);
} finally {
  client.close();
  await cluster.stop();
}
