import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { readConfiguration } from '../../src/agent/config/read-configuration.ts';
import { HostAgent } from '../../src/agent/host-agent.ts';
import { freePorts } from '../harness/cluster.ts';
import { ca, startSecured } from '../server/security/secured.ts';
import { directoryWith } from './config/directories.ts';
import { send } from './forward/bench.ts';
import { startAgent } from './whole-agent.ts';

const proxied = { 'x-forwarded-for': '10.0.0.9' };
const withTtl = (Name: string) => ({ Name, Address: '10.4.5.6', Check: { TTL: '10m' } });

function callerOf(port: number, headers: Record<string, string> = {}) {
  return {
    get: (path: string) => send(port, `/v1/${path}`, { headers }),
    put: async (path: string, body?: object) =>
      (await send(port, `/v1/${path}`, { method: 'PUT', headers, body: JSON.stringify(body) })).status,
  };
}

async function startSecuredAgent() {
  const cluster = await startSecured();
  let stopping: Promise<unknown> | undefined;
  const stopMember = async () => {
    stopping ??= cluster.stop();
    await stopping;
  };
  onTestFinished(stopMember);
  const token = await cluster.create('db-1', { node: 'db-1', write: ['pg', 'web'], write_keys: ['pg/'] });
  const [port = 0] = await freePorts(1);
  const settings = { node_name: 'db-1', advertise_addr: '127.0.0.1', ports: { http: port, dns: -1 } };
  const directory = directoryWith({ 'a.json': settings });
  const readConfig = () => readConfiguration({ directories: [directory] });
  const agent = new HostAgent({
    urls: [cluster.url],
    ca,
    token: () => token,
    config: await readConfig(),
    readConfig,
    dataDirectory: join(directory, 'data'),
    log: pino({ level: 'silent' }),
  });
  await agent.start();
  onTestFinished(() => agent.stop());
  const local = callerOf(port);
  expect(await local.put('agent/service/register', withTtl('pg'))).toBe(200);
  expect(await local.put('kv/pg/password', {})).toBe(200);
  expect((await local.get('health/service/pg')).text).toContain('10.4.5.6');
  return { cluster, port, local, stopMember };
}

const reads = ['health/service/pg', 'services', 'kv/pg/password', 'agent/services', 'agent/checks', 'agent/self'];
const writes = [
  'agent/service/deregister/pg',
  'agent/check/fail/service:pg',
  'agent/maintenance?enable=true',
  'agent/reload',
  'agent/leave',
];

test("a remote caller gets none of the rights of the agent's token, even while no member responds", async () => {
  const { port, local, stopMember } = await startSecuredAgent();
  const withoutToken = [
    {},
    { 'x-consul-token': '' },
    { authorization: 'Basic YTpi' },
    { connection: 'x-forwarded-for' },
  ];
  for (const headers of withoutToken) {
    const remote = callerOf(port, { ...proxied, ...headers });
    for (const path of [...reads, 'agent/metrics']) expect([401, 403], path).toContain((await remote.get(path)).status);
    for (const path of [...writes, 'kv/pg/leader', 'session/create']) expect(await remote.put(path), path).toBe(403);
    expect(await remote.put('agent/service/register', withTtl('web'))).toBe(403);
  }

  await stopMember();
  const [remote, guessing] = [callerOf(port, proxied), callerOf(port, { ...proxied, 'x-consul-token': 'guessed' })];
  const [remembered, refused, ...statuses] = await Promise.all([
    local.get('health/service/pg'),
    remote.get('health/service/pg'),
    ...[remote, guessing].map((caller) => caller.put('agent/service/register', withTtl('web'))),
  ]);
  expect([remembered.status, refused.status, ...statuses]).toEqual([200, 500, 403, 500]);
  expect(Object.keys(JSON.parse((await local.get('agent/services')).text))).toEqual(['pg']);
});

test('a remote caller with its own token registers a service, and renews it while no member responds', async () => {
  const { cluster, port, stopMember } = await startSecuredAgent();
  const remote = callerOf(port, { ...proxied, 'x-consul-token': await cluster.create('web', { write: ['web'] }) });
  expect(await remote.put('agent/service/register', withTtl('web'))).toBe(200);
  expect(await remote.put('agent/check/pass/service:web')).toBe(200);
  expect((await remote.get('health/service/web?passing')).text).toContain('10.4.5.6');
  await stopMember();
  expect(await remote.put('agent/check/pass/service:web')).toBe(200);
});

test.each([{}, { acl_token: 'left-over' }])('a remote caller needs no token in an open cluster: %o', async (more) => {
  const [port = 0] = await freePorts(1);
  await startAgent({ ports: { http: port, dns: -1 }, ...more });
  const remote = callerOf(port, proxied);
  expect(await remote.put('agent/service/register', withTtl('web'))).toBe(200);
  expect(await remote.put('agent/check/pass/service:web')).toBe(200);
  expect((await remote.get('health/service/web?passing')).text).toContain('10.4.5.6');
  expect(await remote.put('agent/service/deregister/web')).toBe(200);
});
