import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { version } from '../../src/base/runtime/version.ts';
import type { HistoryPage } from '../../src/model/history.ts';
import { restoreBackup } from '../../src/node/backup/backup-files.ts';
import { latestLevel } from '../../src/registry/levels.ts';
import { Cluster, patientRequests } from './cluster.ts';
import { contentOf, releasedData } from './released-data.ts';
import { buildRelease, releasedCommits } from './released-programs.ts';
import { call, registration } from './rest.ts';
import { waitFor } from './wait-for.ts';

const archives = readdirSync(releasedData);

// If this version is published, change the version before you add a feature level.
test('the data of this version is saved: run "npm run fixtures" after you change the version or add a feature level', () => {
  expect(archives).toContain(`${version}.tar.gz`);
  const backup = execFileSync('tar', ['-xzOf', join(releasedData, `${version}.tar.gz`), 'backup.snapshot']);
  expect(Number(/"format":(\d+)/.exec(backup.toString())?.[1])).toBe(latestLevel);
});

// If this fails, migrate the old format. Never replace the archive of a published release.
test.each(archives)('members continue with the data directories and the backup in %s', async (archive) => {
  const hasReplica = execFileSync('tar', ['-tzf', join(releasedData, archive)]).includes('node-4/');
  const roles = ['voter', 'voter', 'voter', ...(hasReplica ? ['replica'] : [])];
  const cluster = await Cluster.start({ nodes: roles.length, manual: true });
  onTestFinished(() => cluster.stop());
  const at = (name: string) => join(cluster.directory, name);
  execFileSync('tar', ['-xzf', join(releasedData, archive), '--no-same-owner', '-C', cluster.directory]);
  const expected = JSON.parse(readFileSync(at('expected.json'), 'utf8'));
  expect(expected).toHaveLength(6);
  const continues = async () => {
    expect(await contentOf(cluster.url(0))).toMatchObject(expected);
    expect((await call(cluster.url(0), 'POST', '/v1/services', registration('web', 'new'))).status).toBe(201);
    await waitFor(async () => (await cluster.status(0)).feature_level === latestLevel || undefined, {
      timeoutMs: 60_000,
      what: 'the latest feature level',
    });
  };

  for (const i of cluster.members.keys()) cluster.startMember(i);
  await cluster.ready();
  await continues();
  // These changes are older than the snapshot, so only the history on disk has them.
  const { body: history } = await call(cluster.url(0), 'GET', '/v1/history?service=in-snapshot&type=registered');
  const registered = (history as HistoryPage).changes.map(({ record }) => record.id);
  expect(registered).toEqual(['expired', 'deregistered', 'drained', 'updated', 'plain']);
  await cluster.sameState();
  expect((await cluster.status(0)).members.map(({ member_role }) => member_role)).toEqual(roles);

  for (const i of cluster.members.keys()) await cluster.kill(i);
  rmSync(at('node-1'), { recursive: true });
  await restoreBackup(at('backup.snapshot'), at('node-1'), Date.now());
  cluster.startMember(0, { MANIFEST_PEERS: '' });
  await cluster.leader(60_000);
  await continues();
});

// If this fails, the members of this build cannot run together with those of a release.
test.each(Object.entries(releasedCommits))(
  'a running cluster of %s is upgraded member by member',
  async (_, commit) => {
    const released = await buildRelease(commit);
    const cluster = await Cluster.start({ manual: true, env: patientRequests });
    onTestFinished(() => cluster.stop());
    const members = [...cluster.members.keys()];
    for (const i of members) cluster.startMember(i, {}, released);
    await cluster.ready();
    const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
    for (const upgraded of members) {
      expect(await cluster.kill(upgraded, 'SIGTERM')).toBe(0);
      cluster.startMember(upgraded);
      await cluster.ready();
      for (const i of members) {
        const record = registration('web', `${upgraded}-${i}`, { ttl });
        expect((await call(cluster.url(i), 'POST', '/v1/services', record)).status).toBe(201);
      }
    }
    await cluster.sameState();
    expect(await contentOf(cluster.url(0))).toHaveLength(9);
  },
);
