import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { restoreBackup } from '../../../src/member/backup/backup-files.ts';
import type { HistoryPage } from '../../../src/shared/model/history.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { Cluster } from '../../harness/cluster.ts';
import { contentOf, releasedData } from '../../harness/released-data.ts';
import { type LevelNineContent, levelNineContentOf } from '../../harness/released-level-9.ts';
import { latestReleasedLevel, newestArchive } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { expectExternalNodes, expectInvitations } from './released-level-11.ts';
import { expectDepartures, expectExpectationsInHistory, expectRowsAndRosters } from './released-level-12.ts';
import { expectAlignmentAndRemovals } from './released-level-13.ts';
import { expectEnvironmentsAndNames, expectReaders } from './released-level-14.ts';

const bearing = (token: unknown) => ({ headers: { authorization: `Bearer ${token}` } });

const archives = readdirSync(releasedData);

const levelOf = (archive: string) => Number(/level-(\d+)\.tar/.exec(archive)?.[1]);

test('the data of this version is saved: run "npm run tool -- fixtures" after you change the version', () => {
  const backup = execFileSync('tar', ['-xzOf', newestArchive, 'backup.snapshot']);
  expect(Number(/"format":(\d+)/.exec(backup.toString())?.[1])).toBe(levelOf(newestArchive));
});

/** Unpacks an archive for a cluster that is not started yet. `continues` checks what the first member then serves. */
async function unpack(archive: string) {
  const hasReplica = execFileSync('tar', ['-tzf', join(releasedData, archive)]).includes('node-4/');
  const roles = ['voter', 'voter', 'voter', ...(hasReplica ? ['replica'] : [])];
  const cluster = await Cluster.start({ nodes: roles.length, manual: true });
  onTestFinished(() => cluster.stop());
  const at = (name: string) => join(cluster.directory, name);
  execFileSync('tar', ['-xzf', join(releasedData, archive), '--no-same-owner', '-C', cluster.directory]);
  const expected = JSON.parse(readFileSync(at('expected.json'), 'utf8'));
  // From feature level 8 on, two instances come from Consul's API. `level-9.json` lists the instances of sources.
  const registrations = expected.filter(({ source }: { source?: string }) => source === undefined);
  // From feature level 10 on, ten more instances belong to guarded services and to nodes. Level 11 adds two
  // rebooted nodes, two instances whose successors have left, and two external nodes with a service each.
  // Level 12 adds 130 equal instances, and eight instances for rosters. Level 13 adds two nodes, four instances
  // with clashing names, and four that share an address. Level 14 adds 86, apart from those in further environments.
  const level = levelOf(archive);
  const counts: Record<number, number> = { 8: 8, 9: 8, 10: 18, 11: 26, 12: 164, 13: 174, 14: 260, 15: 260, 16: 260 };
  expect(registrations).toHaveLength(counts[level] ?? 6);
  const tokens = existsSync(at('tokens.json')) ? JSON.parse(readFileSync(at('tokens.json'), 'utf8')) : {};
  const levelNine: LevelNineContent | null = existsSync(at('level-9.json'))
    ? JSON.parse(readFileSync(at('level-9.json'), 'utf8'))
    : null;
  const continues = async () => {
    for (const [name, token] of Object.entries(tokens)) {
      const { body } = await call(cluster.url(0), 'GET', '/v1/whoami', undefined, bearing(token));
      expect(body).toMatchObject(name === 'deleted' ? { error: 'unauthorized' } : { name, write: [`${name}*`] });
    }
    expect(await contentOf(cluster.url(0))).toMatchObject(expected);
    expect((await call(cluster.url(0), 'POST', '/v1/services', registration('web', 'new'))).status).toBe(201);
    if (level >= 11) await expectInvitations(cluster.url(0), JSON.parse(readFileSync(at('invitations.json'), 'utf8')));
    if (level >= 11) await expectExternalNodes(cluster.url(0));
    if (level >= 12) await expectDepartures(cluster.url(0), JSON.parse(readFileSync(at('departures.json'), 'utf8')));
    if (level >= 14) await expectEnvironmentsAndNames(cluster.url(0));
    if (level >= 14) await expectReaders(cluster.url(0), JSON.parse(readFileSync(at('readers.json'), 'utf8')));
    // No read shows the drain of an instance that has deregistered during its restart, until it registers again.
    for (const name of level >= 10 ? ['restarting-in-snapshot', 'restarting-in-log'] : []) {
      await call(cluster.url(0), 'POST', '/v1/services', registration(name, 'one'));
      expect((await call(cluster.url(0), 'GET', `/v1/services/${name}/one`)).body).toMatchObject({ draining: true });
    }
    await waitFor(async () => (await cluster.status(0)).feature_level === latestLevel || undefined, {
      what: 'the latest feature level',
    });
  };
  return { cluster, roles, at, level, levelNine, continues };
}

/**
 * The gate starts a whole cluster only on the oldest and the newest data. For every archive, it restores the backup, and
 * `test/state/registry/invariants.test.ts` opens a data directory.
 */
const forClusters = archives.filter(
  (archive) => isLongRun || levelOf(archive) === 5 || levelOf(archive) >= latestReleasedLevel,
);

// If one of these tests fails, migrate the old format. Never replace the archive of a published release.
test.each(forClusters)('members continue with the data directories in %s', async (archive) => {
  const { cluster, roles, level, levelNine, continues } = await unpack(archive);
  for (const i of cluster.members.keys()) cluster.startMember(i);
  await cluster.ready();
  await continues();
  if (levelNine) {
    const { lasting, leased, past } = levelNine;
    const supersets = Object.entries(past).map(([kind, items]) => [kind, expect.arrayContaining([...items])]);
    expect(await levelNineContentOf(cluster.url(0))).toMatchObject({
      lasting,
      leased,
      past: Object.fromEntries(supersets),
    });
  }
  if (level >= 12) await expectExpectationsInHistory(cluster.url(0));
  // These changes are older than the snapshot, so only the history on disk has them.
  const { body: history } = await call(cluster.url(0), 'GET', '/v1/history?service=in-snapshot&type=registered');
  const registered = (history as HistoryPage).changes.map(({ record }) => record.id);
  expect(registered).toEqual(['expired', 'deregistered', 'drained', 'updated', 'plain']);
  await cluster.sameState();
  expect((await cluster.status(0)).members.map(({ member_role }) => member_role)).toEqual(roles);
});

test.each(archives)('a member continues with the backup in %s', async (archive) => {
  const { cluster, at, level, levelNine, continues } = await unpack(archive);
  if (level >= 12) await expectRowsAndRosters(cluster.directory);
  if (level >= 13) await expectAlignmentAndRemovals(cluster.directory);
  rmSync(at('node-1'), { recursive: true });
  await restoreBackup(at('backup.snapshot'), at('node-1'), Date.now());
  cluster.startMember(0, { MANIFEST_PEERS: '' });
  await cluster.leader(60_000);
  await continues();
  if (levelNine) {
    // The holders have a ttl of an hour, for which they block their locks.
    const locks = levelNine.leased.locks.map(({ name, holder }) => ({
      name,
      holder: { ...(holder as object), revoked: true },
    }));
    const leased = { lockedKeys: [], sessions: [], locks, leaders: [] };
    expect(await levelNineContentOf(cluster.url(0))).toMatchObject({ lasting: levelNine.lasting, leased });
  }
});
