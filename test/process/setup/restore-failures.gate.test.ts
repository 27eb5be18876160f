import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { captureOf, withFile } from '../../../src/member/backup/backup-files.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { isLongRun } from '../../long-run.ts';
import { canRunAsNobody, Machine } from './machine.ts';

const restore = 'chora-manifest setup --restore var/lib/manifest';

/** Returns the contents of all files below a directory. */
function filesIn(directory: string): Record<string, string> {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((each) => each.isFile());
  const paths = files.map(({ parentPath, name }) => join(parentPath, name));
  return Object.fromEntries(paths.map((path) => [path.slice(directory.length), readFileSync(path, 'base64')]));
}

describe.runIf(canRunAsNobody)('"setup --restore" (needs root)', () => {
  let cluster: Cluster;
  let backup: Buffer;
  beforeAll(async () => {
    cluster = await Cluster.start({ nodes: 1 });
    await call(cluster.url(0), 'PUT', '/v1/kv/saved', 'value');
    const headers = { authorization: `Bearer ${adminTokenOf(clusterSecret)}` };
    backup = Buffer.from(await (await fetch(`${cluster.url(0)}/v1/snapshot`, { headers })).arrayBuffer());
    await cluster.kill(0);
  });
  afterAll(() => cluster.stop());

  function machineWithBackup(): Machine {
    const machine = new Machine({ hasSystemd: false });
    onTestFinished(() => machine.close());
    machine.write('secret', clusterSecret, 0o600);
    machine.write('backups/1.snapshot', backup);
    machine.write('damaged', backup.subarray(0, -1));
    return machine;
  }

  /** Returns whether the command has reached the step. */
  async function interruptAt(machine: Machine, failure: string, step: number): Promise<boolean> {
    const data = join(machine.root, 'var/lib/manifest');
    machine.write('var/lib/manifest/cluster-secret', clusterSecret, 0o600);
    await machine.run(
      `chmod 755 var var/lib; cp -a '${cluster.members[0]?.dataDirectory}/.' ${data}; chown -R nobody ${data}`,
    );
    const before = filesIn(data);
    const preload = join(import.meta.dirname, 'interrupting.cjs');
    const { code, err } = await machine.run(`FAILURE=${failure} STEP=${step} NODE_OPTIONS='-r ${preload}' ${restore}`);
    if (code === 0) return false;
    const isRestored =
      machine.has('var/lib/manifest/setup.json') && !machine.has('var/lib/manifest/restore-unfinished');
    if (failure === 'full' && !isRestored) expect(err).toContain('nothing was restored');
    if (machine.has('var/lib/manifest/restore-unfinished'))
      expect((await machine.run(`timeout 60 chora-manifest serve --data-dir ${data}`)).err).toContain(
        'has not finished',
      );
    else if (!isRestored) expect(filesIn(data)).toEqual(before);

    expect(await machine.run(restore)).toMatchObject({ code: 0 });
    expect(filesIn(`${data}.old`)).toEqual(before);
    const [snapshot = ''] = readdirSync(join(data, 'snapshots'));
    const { keys } = await withFile(join(data, 'snapshots', snapshot), captureOf);
    expect(keys.map(({ key }) => key)).toEqual(['saved']);
    expect(machine.read('var/lib/manifest/cluster-secret').trim()).toBe(clusterSecret);
    expect(machine.access(`var/lib/manifest/snapshots/${snapshot}`)).toBe('service 600');
    expect(existsSync(join(data, 'member.json'))).toBe(false);
    return true;
  }

  test.each([
    ['a damaged backup', '--restore damaged --cluster-secret-file secret', 'not a complete backup'],
    ['a folder without backups', '--restore bin --cluster-secret-file secret', 'has neither a backup nor the data'],
    ['a missing secret', '--restore backups', 'lacks the cluster secret of the backup'],
    [
      'a default that changes the access',
      '--restore backups --cluster-secret-file secret --host 0.0.0.0 --rest-address http://127.0.0.1:1',
      'To keep the cluster open',
    ],
  ])('changes nothing if it finds %s', async (_, flags, problem) => {
    const machine = machineWithBackup();
    const { err } = await machine.run(`chora-manifest setup ${flags}`);
    expect(err).toMatch(new RegExp(`nothing was restored.*${problem}`, 's'));
    expect(['etc', 'var'].filter((path) => machine.has(path))).toEqual([]);
  });

  test.each(['kill', 'full'])(
    'can be repeated after the failure "%s" at any step, and keeps the old data',
    async (failure) => {
      let step = 1;
      for (let isReached = true; isReached; step += isLongRun ? 1 : 11) {
        const machine = new Machine({ hasSystemd: false });
        isReached = await interruptAt(machine, failure, step)
          .catch((cause) => Promise.reject(new Error(`Step ${step} has failed.`, { cause })))
          .finally(() => machine.close());
      }
      expect(step).toBeGreaterThan(15);
    },
    900_000,
  );
});
