/** Saves data that this version has written, with which all later versions must work: `npm run tool -- fixtures`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ManifestClient } from '../../src/client/index.ts';
import { Cluster, clusterSecret, program } from '../../test/harness/cluster.ts';
import { contentOf, currentArchive, releasedData } from '../../test/harness/released-data.ts';
import { asAdmin, callAsAdmin, levelNineContentOf } from '../../test/harness/released-level-9.ts';
import { call, registration } from '../../test/harness/rest.ts';
import { writeFullMember } from './full-member.ts';
import { writeKeysAndLocks, writeSources } from './level-9.ts';
import { writeDrains } from './level-10.ts';
import { writeAsNode, writeExternalNode, writeInvitations, writeRuns } from './level-11.ts';
import { writeDepartures, writeManyRows, writeRosters } from './level-12.ts';
import { untilAligned, withMovedRoster, writeRemovals, writeSpellings } from './level-13.ts';
import { writeDeadIds, writeMinimums, writeNamedWorkers, writeNames, writeWorkers } from './level-14-drains.ts';
import { writeEnvironments, writeReaders } from './level-14-environments.ts';
import { writeLevelFifteen } from './level-15.ts';
import { writeLevelSixteen } from './level-16.ts';
import { editSnapshot } from './snapshot-edits.ts';
import { longTtl, shortTtl, until } from './steps.ts';
import { writeUpgradedMember } from './upgraded-member.ts';

if (process.argv.length > 2) {
  console.error(`Usage: npm run tool -- fixtures\nThis tool takes no arguments, and overwrites ${currentArchive}.`);
  process.exit(64);
}

// One round of writes has fewer entries, so the snapshot has the whole first round and nothing of the second.
const env = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '900', MANIFEST_KEEP_ENTRIES: '5' };
// The data has addresses of members. No test uses these ports, so members with this data reach no other cluster.
const cluster = await Cluster.start({ env, nodes: 4, basePort: 19_400, manual: true });
const founders = cluster.members.slice(0, 3);
const ofFounder = { MANIFEST_PEERS: founders.map(({ id, peer }) => `${id}=127.0.0.1:${peer}`).join(',') };
const client = new ManifestClient(cluster.urls);

const tokens: Record<string, string> = {};
const invitations: Record<string, object> = {};
const departures: Record<string, object> = {};
const readers: Record<string, object> = {};

/** Every command that a client can cause. */
async function write(name: string): Promise<void> {
  const metadata = { description: 'Größe ✓', tags: ['a', 'b'], dependencies: ['db'], custom: { list: [1, null] } };
  const leases: Record<string, number> = {};
  for (const id of ['plain', 'updated', 'drained', 'deregistered']) {
    const election = id === 'deregistered' ? {} : { candidate: true, confirms_handover: id !== 'drained' };
    leases[id] = (await client.register(registration(name, id, { metadata, ttl: longTtl, ...election }))).lease_id;
  }
  const plain = { name, id: 'plain', lease_id: leases.plain };
  await client.heartbeat(plain);
  await client.update({ name, id: 'updated', version: '1.1.0' });
  await client.setMaintenance({ name, id: 'drained', draining: true, weight: 7, reason: 'a new disk' });
  await client.deregister({ name, id: 'deregistered', reason: 'moved to another region' });
  await writeKeysAndLocks(cluster.url(0), name);
  await writeSources(cluster.url(0), name);
  await writeDrains(cluster.url(0), client, name);
  await writeRuns(cluster.url(0), client, name);
  await writeAsNode(cluster.url(0), name);
  await writeExternalNode(cluster.url(0), name);
  invitations[name] = await writeInvitations(cluster.url(0), name);
  await writeRosters(client, name);
  departures[name] = await writeDepartures(cluster.url(0), name);
  await writeSpellings(cluster.url(0), client, name);
  await writeRemovals(client, name);
  await writeWorkers(client, name);
  await writeNamedWorkers(client, name);
  await writeMinimums(cluster.url(0), client, name);
  await writeDeadIds(client, name);
  await writeNames(cluster.url(0), name);
  await writeEnvironments(cluster.url(0), client, name);
  readers[name] = await writeReaders(cluster.url(0), client, name);
  const limited = `${name}-limited`;
  const rights = { write: [`${limited}*`], environments: ['staging'], read_keys: [''], write_keys: [`${name}/`] };
  tokens[limited] = (await callAsAdmin(cluster.url(0), 'POST', 'tokens', { name: limited, ...rights })).token;
  await callAsAdmin(cluster.url(0), 'POST', 'tokens', { name: `${name}-backup`, backup: true });
  await callAsAdmin(cluster.url(0), 'POST', 'tokens', { name: `${name}-sync`, write: ['*'], sources: [`${name}*`] });
  for (const each of [name, 'deleted']) {
    const { body } = await call(cluster.url(0), 'POST', '/v1/tokens', { name: each, write: [`${name}*`] }, asAdmin);
    tokens[each] = body.token;
  }
  await client.heartbeat(plain, { authToken: tokens[name] });
  await call(cluster.url(0), 'DELETE', '/v1/tokens/deleted', undefined, asAdmin);
  const consul = (path: string, body?: object) => call(cluster.url(0), 'PUT', `/v1/agent/${path}`, body);
  // No test listens on this port.
  const Checks = [{ TTL: '1h' }, { TCP: '127.0.0.1:19499', Interval: '1h', Timeout: '2h', FailuresBeforeCritical: 3 }];
  await consul('service/register', {
    Name: `Consul_${name}`,
    Port: 19_499,
    Tags: ['a=b'],
    Weights: { Passing: 2 },
    Checks,
  });
  await consul(`check/warn/service:Consul_${name}:1?note=slow`);
  await consul(`service/maintenance/Consul_${name}?enable=true&reason=repair`);
  await client.register(registration(name, 'expired', { ttl: shortTtl }));
  await until('an expiry', async () => (await client.list({ services: [name] })).length === 3);
}

async function startMembers(): Promise<void> {
  for (const i of founders.keys()) cluster.startMember(i, ofFounder);
  cluster.startMember(3, { MANIFEST_JOIN: 'true', MANIFEST_ROLE: 'replica' });
  await cluster.ready();
}

try {
  const { directory } = cluster;
  await writeFullMember(join(directory, 'full'));
  await writeUpgradedMember(join(directory, 'upgraded'));
  await writeLevelFifteen(join(directory, 'level-15'));
  await writeLevelSixteen(join(directory, 'level-16'));
  await startMembers();
  await writeManyRows(client);
  // After a cold start, these instances are presumed to be up.
  await Promise.all([...cluster.members.keys()].map((i) => cluster.kill(i)));
  await startMembers();
  await write('in-snapshot');
  await until('snapshots', async () => {
    for (let n = 0; n < 10; n++) await call(cluster.url(0), 'PUT', '/v1/services/in-snapshot/drained/heartbeat');
    return (await cluster.status(0)).members.every(({ figures }) => figures?.snapshot_index);
  });
  await cluster.kill(2);
  rmSync(join(cluster.directory, 'node-3'), { recursive: true });
  cluster.startMember(2, { ...ofFounder, MANIFEST_REJOIN: 'true' });
  await until('node-3 to rejoin', async () => (await call(cluster.url(2), 'GET', '/readyz')).status === 200);
  await cluster.kill(1, 'SIGTERM');
  await editSnapshot(join(cluster.directory, 'node-2'), (capture) =>
    withMovedRoster(capture, 'looping-in-snapshot', 'emptied-in-snapshot'),
  );
  cluster.startMember(1, ofFounder);
  await cluster.ready();
  await untilAligned(cluster.url(1), 'looping-in-snapshot');
  await write('in-log');
  await cluster.sameState();
  writeFileSync(join(directory, 'expected.json'), JSON.stringify(await contentOf(cluster.url(0))));
  writeFileSync(join(directory, 'level-9.json'), JSON.stringify(await levelNineContentOf(cluster.url(0))));
  writeFileSync(join(directory, 'tokens.json'), JSON.stringify(tokens));
  writeFileSync(join(directory, 'invitations.json'), JSON.stringify(invitations));
  writeFileSync(join(directory, 'departures.json'), JSON.stringify(departures));
  writeFileSync(join(directory, 'readers.json'), JSON.stringify(readers));
  execFileSync(process.execPath, [program, 'snapshot', 'save', join(directory, 'backup.snapshot')], {
    env: { MANIFEST_URL: cluster.url(0), MANIFEST_CLUSTER_SECRET: clusterSecret },
  });
  // Both kinds of ends.
  await cluster.kill(0, 'SIGKILL');
  await Promise.all([1, 2, 3].map((i) => cluster.kill(i, 'SIGTERM')));
  mkdirSync(releasedData, { recursive: true });
  const files = [
    'expected.json',
    'level-9.json',
    'tokens.json',
    'invitations.json',
    'departures.json',
    'readers.json',
    'backup.snapshot',
    'upgraded',
    'full',
    'level-15',
    'level-16',
    ...cluster.members.map(({ id }) => id),
  ];
  execFileSync('tar', ['-I', 'gzip -9', '-cf', currentArchive, '--exclude', 'LOG*', '-C', directory, ...files]);
  console.log(`Wrote ${currentArchive}. Add the commit of the release to test/harness/released-programs.ts.`);
} finally {
  client.close();
  await cluster.stop();
}
