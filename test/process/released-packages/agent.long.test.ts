/** The host agent of the latest release works at this build's members, and this build's agent opens the data of every released agent. */

import type { ChildProcess } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { Cluster, fastProgram, freePorts } from '../../harness/cluster.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startProgram } from '../programs/program.ts';
import { buildPackage, commandOf, programOf, releasesFrom } from './packages.ts';

const address = '127.0.0.7';

/** The host agent came with feature level 10. */
const releasesWithAgent = releasesFrom(10);

/** Starts a member and the old agent. `pg` comes from a file, `web` has a TTL check, and `mail` is in maintenance. */
async function startHost(commit: string, member: 'old' | 'new') {
  const old = await buildPackage(commit);
  const [http, dns] = await freePorts(2);
  const cluster = await Cluster.start({ nodes: 1, manual: true });
  onTestFinished(() => cluster.stop());
  cluster.startMember(0, {}, member === 'old' ? programOf(old) : undefined);
  await cluster.ready();
  const service = { name: 'pg', port: 5432, check: { tcp: `127.0.0.1:${http}`, interval: '1s' } };
  const settings = { node_name: 'db-1', advertise_addr: address, ports: { http, dns }, service };
  writeFileSync(join(cluster.directory, 'agent.json'), JSON.stringify(settings));

  const url = `http://127.0.0.1:${http}`;
  const env = { MANIFEST_URL: cluster.url(0) };
  let agent: ChildProcess | undefined;
  const runAgent = async (program: string) => {
    if (agent?.kill('SIGTERM')) expect(await once(agent, 'exit')).toEqual([0, null]);
    const args = [program, 'agent', '--config-file', 'agent.json', '--data-dir', 'agent'];
    agent = startProgram(process.execPath, args, { cwd: cluster.directory, env });
    await waitFor(() => call(url, 'GET', '/v1/agent/services'), { timeoutMs: 60_000, what: 'the agent to listen' });
  };
  const put = async (path: string, body?: object) => {
    const response = await call(url, 'PUT', `/v1/${path}`, body);
    expect(response).toMatchObject({ status: 200 });
    return response.body;
  };
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns}`]);
  const inDns = async () => {
    const names = ['pg', 'web', 'mail'];
    const found = await Promise.all(names.map((name) => resolver.resolve4(`${name}.service.consul`).catch(() => [])));
    return names.filter((_, i) => found[i]?.[0] === address);
  };
  const runOldCommand = (line: string) => commandOf(old, line.split(' '), env);

  await runAgent(programOf(old));
  await expect.poll(inDns).toEqual(['pg']);
  await put('agent/service/register', { Name: 'web', Port: 80, Check: { TTL: '10m' } });
  await put('agent/check/pass/service:web');
  await put('agent/service/register', { Name: 'mail', Port: 25 });
  await put('agent/service/maintenance/mail?enable=true&reason=repair');
  await expect.poll(inDns).toEqual(['pg', 'web']);
  return { cluster, url, runAgent, put, inDns, runOldCommand };
}

test('the released agent reports checks, holds a lock, is drained by the released command line, and leaves', async () => {
  const { cluster, put, inDns, runOldCommand } = await startHost(latestRelease, 'new');
  await put('agent/check/fail/service:web');
  await expect.poll(inDns).toEqual(['pg']);
  const [first, second] = [await put('session/create', {}), await put('session/create', {})];
  expect([await put(`kv/job?acquire=${first.ID}`), await put(`kv/job?acquire=${second.ID}`)]).toEqual([true, false]);

  const passing = () => callAsAdmin(cluster.url(0), 'GET', 'health/service/pg?passing');
  expect(await runOldCommand('nodes')).toContain('db-1');
  await runOldCommand('drain --node db-1');
  expect(await passing()).toEqual([]);
  await runOldCommand('drain --node db-1 --undo');
  expect(await passing()).toHaveLength(1);
  const [{ id }] = await callAsAdmin(cluster.url(0), 'GET', 'services/pg/instances');
  expect(await runOldCommand(`drain pg ${id} --wait 2m -- ${process.execPath} -p 6*7`)).toMatch(/^42$/m);
  expect(await passing()).toHaveLength(1);

  await put('agent/leave');
  await expect.poll(() => callAsAdmin(cluster.url(0), 'GET', 'catalog/service/pg')).toEqual([]);
});

test.each(releasesWithAgent)(
  'level %i: a host keeps its instances, its results and its maintenance when the member and then the agent are upgraded',
  async (_, commit) => {
    const { cluster, runAgent, put, inDns } = await startHost(commit, 'old');
    const instances = () =>
      Promise.all(
        ['pg', 'web', 'mail'].map(async (name) => {
          const { id, status, lease_id, draining } = await callAsAdmin(cluster.url(0), 'GET', `services/${name}`);
          return { id, status, lease_id, draining };
        }),
      );
    const before = await instances();
    await cluster.kill(0, 'SIGTERM');
    cluster.startMember(0);
    await cluster.ready();
    await expect.poll(async () => (await cluster.status(0)).feature_level).toBe(latestLevel);
    if (commit === latestRelease) await expect.poll(instances).toEqual(before);

    await runAgent(fastProgram());
    // This service shows that the new agent has got the name of its node, and has sent its state.
    await put('agent/service/register', { Name: 'later' });
    await expect.poll(() => callAsAdmin(cluster.url(0), 'GET', 'health/service/later?passing')).toHaveLength(1);
    await expect.poll(instances).toEqual(before);
    expect(await inDns()).toEqual(['pg', 'web']);
    await put('agent/service/maintenance/mail?enable=false');
    await put('agent/check/fail/service:web');
    await expect.poll(inDns).toEqual(['pg', 'mail']);
  },
);

// The Debian package restarts an agent on a member's machine before the other members are upgraded.
test("today's agent works at a member of the latest release", async () => {
  const { cluster, runAgent, put, inDns } = await startHost(latestRelease, 'old');
  const passing = (name: string) => callAsAdmin(cluster.url(0), 'GET', `health/service/${name}?passing`);
  const { lease_id } = await callAsAdmin(cluster.url(0), 'GET', 'services/web');
  await runAgent(fastProgram());
  await put('agent/service/register', { Name: 'later' });
  await expect.poll(() => passing('later')).toHaveLength(1);
  expect(await callAsAdmin(cluster.url(0), 'GET', 'services/web')).toMatchObject({ lease_id, status: 'up' });
  await put('agent/service/maintenance/mail?enable=false');
  await put('agent/check/fail/service:web');
  await expect.poll(inDns).toEqual(['pg', 'mail']);
});

test.each(releasesWithAgent)(
  'level %i: without a member, the new agent has the services and the remembered answers of the old one',
  async (_, commit) => {
    const { cluster, url, runAgent, inDns } = await startHost(commit, 'old');
    const read = async (path: string) => (await call(url, 'GET', `/v1/${path}`)).body;
    const [services, passing] = [await read('agent/services'), await read('health/service/web?passing')];
    expect(passing).toHaveLength(1);
    await cluster.kill(0);
    await runAgent(fastProgram());
    expect(await read('agent/services')).toMatchObject(services);
    expect(await read('health/service/web?passing')).toEqual(passing);
    expect(await inDns()).toEqual(['pg', 'web']);
  },
);
