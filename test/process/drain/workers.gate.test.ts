/** Runs the manual's recipes for workers. The test of PM2 runs only if `TEST_PM2` is the path of its command. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { fetchByName, ManifestClient } from '../../../src/client/index.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { linkPackages } from '../packages/linked-packages.ts';
import { adapted, blocksIn, sectionOf } from '../recipes/pages.ts';

const pm2 = process.env.TEST_PM2;
let registry: Cluster;
let client: ManifestClient;
let options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };

beforeEach(async () => {
  registry = await Cluster.start({ nodes: 1 });
  client = new ManifestClient(registry.urls);
  const cwd = join(registry.directory, 'shop');
  mkdirSync(cwd);
  linkPackages(cwd);
  const [port] = await freePorts(1);
  for (const code of blocksIn(sectionOf('typescript.md', 'Workers with node:cluster or PM2'), 'js')) {
    const file = /^\/\/ (\S+)/.exec(code)?.[1] ?? '';
    writeFileSync(join(cwd, file), file === 'worker.mjs' ? adapted(code, { 9000: String(port) }) : code);
  }
  const ofPm2 = { PM2_HOME: join(cwd, 'pm2'), PM2_DISABLE_VERSION_CHECK: 'true', PM2_DISCRETE_MODE: 'true' };
  options = { cwd, env: { ...process.env, ...ofPm2, MANIFEST_URL: registry.url(0) } };
});

afterEach(async () => {
  client.close();
  await registry.stop();
});

/** Waits until exactly two workers are listed, none of which has one of the `earlier` ids. */
function twoWorkers(earlier: readonly string[] = []): Promise<string[]> {
  const find = async () => {
    const ids = (await client.getInstances('shop')).map(({ id }) => id);
    return ids.length === 2 && !ids.some((id) => earlier.includes(id)) ? ids : undefined;
  };
  return waitFor(find, { what: 'two workers' });
}

async function expectOneServer([id = '']: readonly string[]): Promise<void> {
  const drain = { name: 'shop', id, draining: true };
  await expect(client.setMaintenance(drain)).rejects.toThrow('All workers of a server leave together.');
  await client.setMaintenance({ ...drain, force: true });
  expect(await client.getInstances('shop')).toMatchObject([{ draining: true }, { draining: true }]);
  await client.setMaintenance({ ...drain, draining: false });
}

test('the workers of node:cluster are one server, and leave when their primary gets a signal', async () => {
  const primary = spawn(process.execPath, ['cluster.mjs'], { ...options, stdio: 'ignore' });
  onTestFinished(() => void primary.kill('SIGKILL'));
  await expectOneServer(await twoWorkers());
  expect(await (await fetchByName(client)('http://shop/')).text()).toBe('ok');
  primary.kill('SIGTERM');
  expect(await once(primary, 'exit')).toEqual([0, null]);
  expect(await client.getInstances('shop')).toEqual([]);
});

test.skipIf(!pm2)('the workers of PM2 are one server, and a reload loses no call', async () => {
  const run = (...words: string[]) => promisify(execFile)(pm2 ?? '', words, options);
  try {
    await run('start', 'ecosystem.config.cjs');
    const before = await twoWorkers();
    await expectOneServer(before);
    const [send, results] = [fetchByName(client), new Set<string>()];
    let isReloading = true;
    const reloaded = run('reload', 'shop').finally(() => {
      isReloading = false;
    });
    while (isReloading)
      results.add(await send('http://shop/', { method: 'POST' }).then((response) => response.text(), String));
    await reloaded;
    expect([...results]).toEqual(['ok']);
    await expectOneServer(await twoWorkers(before));
  } finally {
    await run('kill');
  }
  expect(await client.getInstances('shop')).toEqual([]);
});
