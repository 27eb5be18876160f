import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { serveGateway } from '../../../src/server/serve-gateway.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';

let cluster: Cluster;
let url: string;
let status = 200;
let probes = 0;
const target = createServer((_, response) => response.writeHead(status).end(String(probes++)));

beforeAll(async () => {
  const [port] = await freePorts(1);
  await once(target.listen(port, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${port}`;
  cluster = await Cluster.start();
});

afterAll(async () => {
  target.close();
  await cluster?.stop();
});

const running = () => cluster.url([...cluster.members.keys()].find((i) => cluster.isRunning(i)) ?? 0);
const read = async (id: string) => (await call(running(), 'GET', `/v1/services/web/${id}`)).body;

function register(id: string, more: object, member = running()) {
  const checks = [{ type: 'http', target: '/health', interval: 2, headers: { authorization: 'a-secret' } }];
  return call(member, 'POST', '/v1/services', registration('web', id, { interfaces: { REST: url }, checks, ...more }));
}

const childrenOf = (pid?: number) =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean);

test('a port of a member is refused as a target', async () => {
  const { body } = await register('refused', {
    checks: [{ type: 'tcp', target: `localhost:${cluster.members[1]?.peer}` }],
  });
  expect(body).toMatchObject({
    error: 'validation_error',
    field: 'checks.0.target',
    message: expect.stringMatching(/port of a member/),
  });
});

test("a gateway on a member's machine does not give its clients that machine as a target", async () => {
  const [port = 0] = await freePorts(1);
  const options = { endpoints: cluster.grpcAddresses, host: '127.0.0.1', port, allowedHosts: [] };
  const gateway = await serveGateway(options, pino({ level: 'silent' }));
  onTestFinished(() => gateway.stop());
  const record = registration('web', 'refused', { checks: [{ type: 'http', target: url }] });
  expect((await call(`http://127.0.0.1:${port}`, 'POST', '/v1/services', record)).body.message).toMatch(
    /trusted-proxies/,
  );
});

test('checks keep an instance up without heartbeats, report why it fails, and remove it unless it is permanent', async () => {
  const ttl = { heartbeat_interval: 1, unhealthy_after: 1.5, remove_after: 4 };
  expect((await register('passing', { ttl })).body.status).toBe('unknown');
  await register('permanent', { ttl, permanent: true });
  for (const id of ['passing', 'permanent']) await expect.poll(() => read(id)).toMatchObject({ status: 'up' });
  const { revision } = await read('permanent');
  expect((await register('permanent', { ttl, permanent: true }, cluster.url(1))).body.revision).toBe(revision);
  const [before, probesBefore] = [await read('passing'), probes];
  await expect.poll(() => probes).toBeGreaterThan(probesBefore + 5);
  expect(await read('passing')).toEqual(before);

  await cluster.kill(await cluster.leader());
  status = 503;
  const failing = { status: 'unhealthy', checks: [{ status: 'critical', output: 'HTTP 503' }] };
  await expect.poll(() => read('permanent')).toMatchObject(failing);
  await expect.poll(() => read('passing')).toMatchObject({ error: 'service_not_found' });
  const { body: history } = await call(running(), 'GET', '/v1/history?service=web&instance_id=passing');
  expect(history.changes.slice(0, 2)).toMatchObject([
    { type: 'expired' },
    { record: { ...failing, changed: ['status', 'checks'] } },
  ]);
  expect(JSON.stringify(history)).not.toContain('a-secret');
  status = 200;
  await expect.poll(() => read('permanent')).toMatchObject({ status: 'up' });
  await cluster.sameState();
});

test.skipIf(process.platform !== 'linux')('the process for probes starts again, and ends with its member', async () => {
  const children = () => cluster.members.flatMap(({ child }) => (child ? childrenOf(child.pid) : []));
  for (const pid of children()) process.kill(Number(pid), 'SIGKILL');
  status = 503;
  await expect.poll(() => read('permanent')).toMatchObject({ status: 'unhealthy' });
  const pids = children();
  expect(pids).not.toEqual([]);
  for (const i of cluster.members.keys()) await cluster.kill(i);
  // Without an init that collects it, an ended process stays a zombie.
  const stateOf = (pid: string) => readFile(`/proc/${pid}/status`, 'utf8').catch(() => 'zombie');
  for (const pid of pids) await expect.poll(() => stateOf(pid)).toContain('zombie');
});

test('the process for probes ends if its member has ended while it was starting', async () => {
  const child = fork(join(projectDirectory, 'dist/shared/probes/probe-main.js'), ['{"allowed":[],"only":[]}'], {
    execArgv: [],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  child.disconnect();
  await expect.poll(() => child.exitCode).toBe(0);
});
