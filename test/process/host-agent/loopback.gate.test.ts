/** Runs the host agent and a member on loopback. The other files of this folder need root, and most run only on request. */

import { execFile } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster, fastProgram, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { consulProgram } from '../consul/real-consul.ts';
import { startProgram } from '../programs/program.ts';

test('the agent serves the services of its files, keeps them through a restart, and remembers answers', async () => {
  const [http, dns, memberDns] = await freePorts(3);
  const cluster = await Cluster.start({ nodes: 1, env: { MANIFEST_DNS_PORT: String(memberDns) } });
  onTestFinished(() => cluster.stop());
  const write = (name: string, text: string) => writeFileSync(join(cluster.directory, name), text);
  const writeService = (tag: string) => {
    const check = { id: 'lag', args: ['sh', 'lag.sh'], interval: '1s', timeout: '10m' };
    write('consul.d/pg.json', JSON.stringify({ service: { name: 'pg', port: 5432, tags: [tag], check } }));
  };
  mkdirSync(join(cluster.directory, 'consul.d'));
  write(
    'consul.d/agent.hcl',
    `node_name = "db-1"
     advertise_addr = "127.0.0.7"
     ports { http = ${http}, dns = ${dns} }
     enable_local_script_checks = true`,
  );
  writeService('replica');
  write('lag.sh', 'echo "far behind"; exit 2');

  const url = `http://127.0.0.1:${http}`;
  const startAgent = async () => {
    const args = [fastProgram(), 'agent', '--config-dir', 'consul.d', '--data-dir', 'agent'];
    const env = { PATH: process.env.PATH, MANIFEST_URL: cluster.url(0) };
    const child = startProgram(process.execPath, args, { cwd: cluster.directory, env });
    await waitFor(() => call(url, 'GET', '/v1/agent/services'), { what: 'the agent to listen' });
    return child;
  };
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns}`]);
  const resolve = (name: string) => resolver.resolve4(name).catch(({ code }) => code);
  const checks = async () => (await call(url, 'GET', '/v1/health/checks/pg')).body;
  let agent = await startAgent();
  const restartAgent = async () => {
    agent.kill('SIGTERM');
    expect(await once(agent, 'exit')).toEqual([0, null]);
    agent = await startAgent();
  };

  const output = expect.stringContaining('far behind');
  await expect.poll(checks).toMatchObject([{ Node: 'db-1', CheckID: 'lag', Status: 'critical', Output: output }]);
  expect(await resolve('pg.service.consul')).toBe('ENOTFOUND');
  write('lag.sh', 'exit 0');
  await expect.poll(() => resolve('replica.pg.service.consul')).toEqual(['127.0.0.7']);
  expect(await resolve('db-1.node.consul')).toEqual(['127.0.0.7']);

  writeService('primary');
  agent.kill('SIGHUP');
  await expect.poll(() => resolve('primary.pg.service.consul')).toEqual(['127.0.0.7']);
  if (consulProgram) {
    const consul = (...args: string[]) => promisify(execFile)(consulProgram, args, { env: { CONSUL_HTTP_ADDR: url } });
    expect((await consul('members')).stdout).toMatch(/^db-1 +127\.0\.0\.7:\d+ +alive +client/m);
    expect((await consul('lock', 'job', 'echo locked')).stdout).toBe('locked\n');
  }

  const registrations = async () => {
    const { changes } = (await call(url, 'GET', '/v1/history?service=pg')).body;
    return changes.filter(({ type }: { type: string }) => type.endsWith('registered')).length;
  };
  const before = await registrations();
  expect(before).toBeGreaterThan(0);
  // The script now gives no result, so the check passes only if the agent has kept its last result.
  write('lag.sh', 'sleep 600');
  await restartAgent();
  await call(url, 'PUT', '/v1/agent/service/register', { Name: 'backup' });
  await expect.poll(() => resolve('backup.service.consul')).toEqual(['127.0.0.7']);
  await expect.poll(() => resolve('primary.pg.service.consul')).toEqual(['127.0.0.7']);
  expect(await registrations()).toBe(before);

  const readPassing = () => call(url, 'GET', '/v1/health/service/pg?passing');
  const { body: passing } = await readPassing();
  expect(passing).toMatchObject([{ Node: { Node: 'db-1' }, Service: { Tags: ['primary'] } }]);
  await call(url, 'PUT', '/v1/kv/db/leader', 'db-1');
  expect((await call(url, 'GET', '/v1/kv/db/leader')).status).toBe(200);
  await cluster.kill(0);
  await restartAgent();
  expect(await readPassing()).toMatchObject({ body: passing, headers: { 'x-consul-knownleader': 'false' } });
  expect(await resolve('primary.pg.service.consul')).toEqual(['127.0.0.7']);
  const key = await call(url, 'GET', '/v1/kv/db/leader', undefined, { timeoutMs: 60_000 });
  expect(key.status).toBeGreaterThanOrEqual(500);
});
