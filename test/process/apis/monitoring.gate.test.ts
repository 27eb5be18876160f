import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';

const directory = join(projectDirectory, 'docs/monitoring');
const isInstalled = spawnSync('promtool', ['--version'], { timeout: processPatienceMs }).status === 0;

let cluster: Cluster | undefined;
afterEach(() => cluster?.stop());

test('members have every metric that the alerts and the dashboard use, and docs/metrics.md lists them all', async () => {
  cluster = await startCluster({ nodes: 1 });
  await fetch(`${cluster.url(0)}/v1/services`);
  const read = async (path: string) => (await fetch(`${cluster?.url(0)}${path}`)).text();
  const metrics = (await read('/v1/metrics')) + (await read('/v1/metrics/services'));
  for (const file of ['alerts.yml', 'dashboard.json']) {
    const used = readFileSync(join(directory, file), 'utf8').match(/\b(?:manifest|process)_\w+/g) ?? [];
    expect(used.length).toBeGreaterThan(5);
    expect(used.filter((name) => !new RegExp(`^(# TYPE )?${name}\\b`, 'm').test(metrics))).toEqual([]);
  }
  const documented = readFileSync(join(directory, '../metrics.md'), 'utf8').match(
    /(?<=^\| `)(?:manifest|process)_\w+/gm,
  );
  expect(new Set(documented)).toEqual(new Set(metrics.match(/(?<=^# TYPE )\w+/gm)));
});

test.skipIf(!isInstalled)('promtool finds that each alert fires when it should (needs prometheus)', () => {
  const { status, stderr } = spawnSync('promtool', ['test', 'rules', 'alerts.test.yml'], { cwd: directory });
  expect([String(stderr), status]).toEqual(['', 0]);
});
