/** Each release writes data and a backup now. The archives in `released-data` can be older than these builds. */

import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { firstLevel, latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { Cluster, clusterSecret, patientRequests } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { contentOf } from '../../harness/released-data.ts';
import { latestRelease, latestReleasedLevel, newestArchive } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { expectExternalNodes, expectInvitations } from '../releases/released-level-11.ts';
import { expectDepartures } from '../releases/released-level-12.ts';
import { buildPackage, commandOf, programOf, releasesFrom } from './packages.ts';

const builds = [
  ['format 5', 'c62372a2f014894cf61b447e4c661407c75b232b'],
  ...releasesFrom(firstLevel).map(([level, commit]) => [`level ${level}`, commit] as const),
] as const;

test.each(builds)('the data and the backup that the build of %s writes open', async (build, commit) => {
  const old = await buildPackage(commit);
  // That build had neither a cluster secret nor backups.
  const isFirst = build === 'format 5';
  const env = { ...patientRequests, MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20' };
  const cluster = await Cluster.start({ hasDefaultTimers: true, manual: true, env });
  onTestFinished(() => cluster.stop());
  const members = [...cluster.members.keys()];
  for (const i of members)
    cluster.startMember(i, isFirst ? { MANIFEST_CLUSTER_SECRET: undefined } : {}, programOf(old));
  await cluster.ready();
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
  for (let i = 0; i < 30; i++) {
    const record = registration('web', `w-${i}`, { ttl, metadata: { tags: ['a'], description: `Größe ${i}` } });
    expect((await call(cluster.url(i % 3), 'POST', '/v1/services', record)).status).toBe(201);
  }
  await call(cluster.url(0), 'DELETE', '/v1/services/web/w-0');
  const written = await contentOf(cluster.url(0));
  expect(written).toHaveLength(29);
  const backup = join(cluster.directory, 'backup.snapshot');
  const secret = { MANIFEST_CLUSTER_SECRET: clusterSecret };
  if (!isFirst) await commandOf(old, ['snapshot', 'save', backup, '--url', cluster.url(0)], secret);

  for (const i of members) await cluster.kill(i);
  for (const i of members) cluster.startMember(i);
  await cluster.ready();
  expect(await contentOf(cluster.url(0))).toMatchObject(written);
  await cluster.sameState();
  if (isFirst) return;

  for (const i of members) await cluster.kill(i);
  const directory = join(cluster.directory, 'node-1');
  rmSync(directory, { recursive: true });
  await commandOf(projectDirectory, ['snapshot', 'restore', backup, '--data-dir', directory], secret);
  cluster.startMember(0, { MANIFEST_PEERS: '' });
  await cluster.leader(60_000);
  expect(await contentOf(cluster.url(0))).toMatchObject(written);
});

test('the released command line reads the state of the latest feature level, and saves a whole backup of it', async () => {
  const old = await buildPackage(latestRelease);
  const cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1, manual: true, env: patientRequests });
  onTestFinished(() => cluster.stop());
  const at = (name: string) => join(cluster.directory, name);
  const read = (name: string) => JSON.parse(readFileSync(at(name), 'utf8'));
  const env = { MANIFEST_CLUSTER_SECRET: clusterSecret, MANIFEST_URL: cluster.url(0) };
  const startFrom = async (backup: string) => {
    rmSync(at('node-1'), { recursive: true });
    await commandOf(projectDirectory, ['snapshot', 'restore', at(backup), '--data-dir', at('node-1')], env);
    cluster.startMember(0, { MANIFEST_PEERS: '' });
    await cluster.ready();
    await expect.poll(async () => (await cluster.status(0)).feature_level).toBe(latestLevel);
  };
  execFileSync('tar', ['-xzf', newestArchive, '--no-same-owner', '-C', cluster.directory]);
  await startFrom('backup.snapshot');
  await commandOf(projectDirectory, ['expect', 'spare-in-log', '2'], env);
  for (const [line, shown] of Object.entries({
    list: 'external-in-log',
    services: 'external-in-log',
    history: 'spare-in-log is expected to have 2 instances',
    'why spare-in-log': 'spare-in-log',
    nodes: 'rebooted-in-log',
    'token list': 'owned-in-log',
  })) {
    expect(await commandOf(old, line.split(' '), env)).toContain(shown);
  }
  await commandOf(old, ['snapshot', 'save', at('saved.snapshot')], env);

  await cluster.kill(0);
  await startFrom('saved.snapshot');
  expect(await contentOf(cluster.url(0))).toMatchObject(read('expected.json'));
  await expectInvitations(cluster.url(0), read('invitations.json'));
  await expectExternalNodes(cluster.url(0));
  await expectDepartures(cluster.url(0), read('departures.json'));
});

test.runIf(latestLevel > latestReleasedLevel)(
  'after the level has risen, the latest release refuses the data, and returns with the backup from before',
  async () => {
    const old = await buildPackage(latestRelease);
    const cluster = await Cluster.start({
      hasDefaultTimers: true,
      nodes: 1,
      program: programOf(old),
      env: patientRequests,
    });
    onTestFinished(() => cluster.stop());
    const at = (name: string) => join(cluster.directory, name);
    const env = { MANIFEST_CLUSTER_SECRET: clusterSecret, MANIFEST_URL: cluster.url(0) };
    const registerAndSave = async (id: string) => {
      await call(cluster.url(0), 'POST', '/v1/services', registration('web', id, { permanent: true }));
      await commandOf(projectDirectory, ['snapshot', 'save', at(id)], env);
    };
    const startNew = async () => {
      cluster.startMember(0, {}, programOf(projectDirectory));
      await cluster.ready();
      await expect.poll(async () => (await cluster.status(0)).feature_level).toBe(latestLevel);
    };
    await registerAndSave('before');
    await cluster.kill(0, 'SIGTERM');
    await startNew();
    await registerAndSave('later');
    await cluster.kill(0, 'SIGTERM');

    cluster.startMember(0);
    expect(await cluster.exited(0)).toBeGreaterThan(0);
    await expect.poll(() => cluster.lastWords(0)).toContain(`supports levels up to ${latestReleasedLevel}`);
    await startNew();
    expect(await contentOf(cluster.url(0))).toMatchObject([{ id: 'before' }, { id: 'later' }]);
    await cluster.kill(0, 'SIGTERM');

    rmSync(at('node-1'), { recursive: true });
    const restore = (id: string) => commandOf(old, ['snapshot', 'restore', at(id), '--data-dir', at('node-1')], env);
    await expect(restore('later')).rejects.toThrow(`supports levels up to ${latestReleasedLevel}`);
    await restore('before');
    cluster.startMember(0, { MANIFEST_PEERS: '' });
    await cluster.ready();
    expect(await contentOf(cluster.url(0))).toMatchObject([{ id: 'before' }]);
  },
);
