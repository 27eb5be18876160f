import { execFile, execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { backUpDirectory, readBackupFile, saveBackup, withFile } from '../../../src/member/backup/backup-files.ts';
import { restoringState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { Cluster, clusterSecret, fastProgram } from '../../harness/cluster.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { decodeCapture } from '../../harness/machine-driver.ts';
import { contentOf, negativeRosterArchive } from '../../harness/released-data.ts';
import { call, registration } from '../../harness/rest.ts';

const names = ['in-snapshot', 'in-log'];
const negativeRoster = /"service":"manifest-agent","environment":"\w+","serving":-1,/;

const at = ({ directory }: Cluster, name: string) => join(directory, name);

const run = (...parameters: readonly string[]) =>
  promisify(execFile)(process.execPath, [fastProgram(), ...parameters], {
    env: { MANIFEST_CLUSTER_SECRET: clusterSecret },
  });

async function unpack(): Promise<Cluster> {
  const cluster = await Cluster.start({ nodes: 1, manual: true, env: { MANIFEST_PEERS: '' } });
  onTestFinished(() => cluster.stop());
  onTestFinished(tolerateGuardedErrors());
  execFileSync('tar', ['-xzf', negativeRosterArchive, '--no-same-owner', '-C', cluster.directory]);
  return cluster;
}

async function linesIn(path: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  await withFile(path, (file) => readBackupFile(file, (chunk) => void chunks.push(Buffer.from(chunk))));
  return Buffer.concat(chunks);
}

/** Reads the file without a member, which would forget the vacancies when they are a week old. */
async function expectOtherRosters(file: string): Promise<void> {
  const { rosters } = inOneGo(restoringState(decodeCapture(await linesIn(file))));
  for (const name of names) {
    const [roster] = rosters.of(name);
    expect(roster).toMatchObject({ serving: 2, usual: 3 });
    expect(roster?.vacancies.all()).toMatchObject([{ of: { id: 'crashed' }, failure: { reason: 'exit code 7' } }]);
  }
}

async function expectWholeMember(cluster: Cluster): Promise<void> {
  const url = cluster.url(0);
  cluster.startMember(0);
  await cluster.ready();
  const expected = JSON.parse(readFileSync(at(cluster, 'expected.json'), 'utf8'));
  expect(expected).toHaveLength(4);
  expect(await contentOf(url)).toMatchObject(expected);
  for (const name of names) expect((await call(url, 'GET', `/v1/kv/${name}?raw`)).body).toBe('{"text":"Größe ✓"}');
  expect((await call(url, 'POST', '/v1/services', registration('web', 'new'))).status).toBe(201);
  await expect.poll(async () => (await cluster.status(0)).feature_level).toBe(latestLevel);

  await run('snapshot', 'save', at(cluster, 'saved.snapshot'), '--url', url);
  expect(String(await linesIn(at(cluster, 'saved.snapshot')))).not.toContain('"serving":-');

  const log = at(cluster, 'node-1.log');
  const bugs = () => readFileSync(log, 'utf8').match(/.*please report this bug.*/g);
  await expect.poll(bugs).toEqual([expect.stringContaining('A stored roster has an invalid count')]);
  // The harness would fail the test for this line.
  rmSync(log);
}

test('the snapshot and the backup of 0.5.0 have the roster count -1, and the log has later writes', async () => {
  const cluster = await unpack();
  const snapshots = readdirSync(at(cluster, 'node-1/snapshots'));
  expect(snapshots).toHaveLength(1);
  const snapshot = String(await linesIn(at(cluster, `node-1/snapshots/${snapshots[0]}`)));
  const backup = String(await linesIn(at(cluster, 'backup.snapshot')));
  for (const text of [snapshot, backup]) {
    expect(text).toMatch(negativeRoster);
    expect(text).toContain('"service":"in-snapshot"');
  }
  expect(snapshot).not.toContain('in-log');
  expect(backup).toContain('"service":"in-log"');
});

test('a member starts on a data directory with the roster count -1, and has all its data', async () => {
  const cluster = await unpack();
  await saveBackup(at(cluster, 'replayed.snapshot'), await backUpDirectory(at(cluster, 'node-1')));
  await expectOtherRosters(at(cluster, 'replayed.snapshot'));
  await expectWholeMember(cluster);
});

test('a backup with the roster count -1 is restored with all its data', async () => {
  const cluster = await unpack();
  rmSync(at(cluster, 'node-1'), { recursive: true });
  await run('snapshot', 'restore', at(cluster, 'backup.snapshot'), '--data-dir', at(cluster, 'node-1'));
  const [snapshot] = readdirSync(at(cluster, 'node-1/snapshots'));
  await expectOtherRosters(at(cluster, `node-1/snapshots/${snapshot}`));
  await expectWholeMember(cluster);
});
