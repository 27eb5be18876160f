import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { clusterSecret, fastProgram, patientRequests } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';

const documentation = readFileSync(join(projectDirectory, 'docs/members.md'), 'utf8');

/** installation.gate.test.ts runs those of the last section. */
const commands = [
  ...documentation
    .slice(0, documentation.indexOf('\n## Rejoin automatically'))
    .matchAll(/```sh\n(.*?)```|```console\n\$ (.*?)\n/gs),
].map(([, block, session]) => `${block ?? session}`.trim());

// Only Linux has more than one loopback address by default.
test.runIf(process.platform === 'linux')('the commands that change members work as printed', async () => {
  const [invite, accept, add, replace, remove, transfer, drain, addStandby, ...more] = commands;
  expect(more).toEqual([]);
  const root = mkdtempSync(join(tmpdir(), 'manifest-commands-'));
  const children: ChildProcess[] = [];
  const stop = async (child: ChildProcess) => child.kill('SIGKILL') && once(child, 'exit');
  onTestFinished(async () => {
    await Promise.all(children.map(stop));
    rmSync(root, { recursive: true });
  });
  const programs = { 'chora-manifest': `exec '${process.execPath}' '${fastProgram()}' "$@"`, chown: '', systemctl: '' };
  for (const [name, script] of Object.entries(programs))
    writeFileSync(join(root, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  writeFileSync(join(root, 'cluster-secret'), clusterSecret);
  writeFileSync(join(root, 'token'), 'a-token-that-only-this-test-knows');
  mkdirSync(join(root, 'etc/manifest'), { recursive: true });

  const network = `127.${randomInt(1, 255)}.${randomInt(255)}.`;
  const url = (host: number) => `http://${network}${host}:8500`;
  const local = (text = '') => text.replaceAll('10.0.0.', network).replaceAll(/ \/(?=etc|var)/g, ` ${root}/`);
  const env = { ...noInstallation, PATH: `${root}:${process.env.PATH}`, ...patientRequests };
  const run = async (command?: string) => {
    // No member is installed here, so the variables take the place of its configuration.
    const options = {
      cwd: root,
      env: { ...env, MANIFEST_URL: url(1), MANIFEST_CLUSTER_SECRET_FILE: 'cluster-secret' },
    };
    return (await promisify(execFile)('bash', ['-ec', local(command)], options)).stdout;
  };
  const start = (host: number, command?: string) => {
    const own = { ...env, MANIFEST_DATA_DIR: `data-${host}`, MANIFEST_HOST: `${network}${host}` };
    const child = spawn('bash', ['-c', `exec ${local(command)}`], { cwd: root, env: own, stdio: 'ignore' });
    children.push(child);
    return child;
  };
  const until = (what: string, look: () => Promise<boolean>) =>
    waitFor(async () => (await look()) || undefined, { timeoutMs: 60_000, everyMs: 200, what });
  const servesWithToken = async (host: number) => {
    await until(`member ${host}`, async () => (await call(url(host), 'GET', '/readyz')).status === 200);
    expect((await call(url(host), 'POST', '/v1/services', registration('web', 'a'))).status).toBe(401);
  };

  const peers = [1, 2, 3].map((host) => `node-${host}=10.0.0.${host}:8503`).join();
  const options = `--peers ${peers} --cluster-secret-file cluster-secret --auth-token-file token`;
  for (const host of [1, 2, 3]) start(host, `chora-manifest serve --node-id node-${host} ${options}`);
  await servesWithToken(1);

  start(4, add);
  await servesWithToken(4);
  start(5, addStandby?.replaceAll('node-4', 'node-5').replaceAll('10.0.0.4', '10.0.0.5'));
  await servesWithToken(5);

  const invited = start(6, accept?.replace('mjt_…', `${/mjt_\S+/.exec(await run(invite))}`));
  await servesWithToken(6);
  await stop(invited);
  await run('ln -sf /var/lib/manifest/options.json /etc/manifest/manifest.json');
  start(6, 'env -u MANIFEST_DATA_DIR chora-manifest serve --config /etc/manifest/manifest.json');
  await servesWithToken(6);
  await until('five voters', async () => (await call(url(1), 'GET', '/v1/cluster')).body.failures_tolerated === 2);

  expect(await run(replace)).toMatch(/^chora-manifest join /);
  expect(await run(transfer)).toBe('node-3 leads the cluster.\n');
  expect(await run(drain)).toContain('node-2 is drained.');
  expect(await run(remove)).toContain('node-2 has left the cluster.');
});
