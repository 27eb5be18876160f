/**
 * Shows how the archive with the roster count -1 was made. Only the release 0.5.0 has that miscount, so name its program:
 *
 *   node scripts/release/negative-roster.ts CHECKOUT/bin/chora-manifest.js
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Cluster, clusterSecret } from '../../test/harness/cluster.ts';
import { contentOf, negativeRosterArchive } from '../../test/harness/released-data.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { registration } from '../../test/harness/rest.ts';
import { waitFor } from '../../test/harness/wait-for.ts';

const [, , program] = process.argv;
if (!program) throw new Error('The program is missing. Name bin/chora-manifest.js in a built checkout of 0.5.0.');
if (existsSync(negativeRosterArchive))
  throw new Error(`${negativeRosterArchive} exists, and the data of a release must not be replaced.`);

// One round of writes has fewer entries, so the snapshot has the whole first round and nothing of the second.
const env = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '60', MANIFEST_KEEP_ENTRIES: '5' };
// The data has the address of the member. No test uses these ports.
const cluster = await Cluster.start({ env, nodes: 1, basePort: 19_400, program });
const send = (method: Parameters<typeof callAsAdmin>[1], path: string, body?: unknown) =>
  callAsAdmin(cluster.url(0), method, path, body);

/** Leaves behind two instances, a key, and a roster with a vacancy. */
async function write(name: string): Promise<void> {
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
  await send('POST', 'services', registration(name, 'permanent', { permanent: true }));
  for (const id of ['leased', 'crashed']) await send('POST', 'services', registration(name, id, { ttl }));
  await send('DELETE', `services/${name}/crashed?reason=${encodeURIComponent('exit code 7')}`);
  await send('PUT', `kv/${name}`, { text: 'Größe ✓' });
}

/** The roster does not count an instance that stops standing for a node, but subtracts that instance when it leaves. */
async function miscount(): Promise<void> {
  const plain = { name: 'manifest-agent', id: 'a', version: '1.0.0', interfaces: { CLI: 'x' } };
  await send('POST', 'services', { ...plain, metadata: { manifest_node: 'db-1' } });
  await send('POST', 'services', plain);
  await send('DELETE', 'services/manifest-agent/a');
}

try {
  await write('in-snapshot');
  await miscount();
  await waitFor(
    async () => {
      await send('PUT', 'services/in-snapshot/leased/heartbeat');
      await send('PUT', 'kv/filler', {});
      return (await cluster.status(0)).members[0]?.figures?.snapshot_index || undefined;
    },
    { timeoutMs: 60_000, everyMs: 100, what: 'a snapshot' },
  );
  await write('in-log');
  const { directory } = cluster;
  writeFileSync(join(directory, 'expected.json'), JSON.stringify(await contentOf(cluster.url(0))));
  execFileSync(process.execPath, [program, 'snapshot', 'save', join(directory, 'backup.snapshot')], {
    env: { MANIFEST_URL: cluster.url(0), MANIFEST_CLUSTER_SECRET: clusterSecret },
  });
  await cluster.kill(0, 'SIGTERM');
  mkdirSync(dirname(negativeRosterArchive), { recursive: true });
  const files = ['expected.json', 'backup.snapshot', 'node-1'];
  execFileSync('tar', ['-czf', negativeRosterArchive, '--exclude', 'LOG*', '-C', directory, ...files]);
  console.log(`Wrote ${negativeRosterArchive}.`);
} finally {
  await cluster.stop();
}
