import { EventEmitter } from 'node:events';
import { createServer } from 'node:http';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type CommandSurroundings, run } from '../../cli/command-line.ts';
import { recordOf, ScriptedMember } from '../../cli/scripted-member.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';

let status = 200;
const target = createServer((_, response) => response.writeHead(status).end());
let cluster: Cluster;
let url: string;

beforeAll(async () => {
  const [port] = await freePorts(1);
  await new Promise<void>((listening) => target.listen(port, '127.0.0.1', listening));
  url = `http://127.0.0.1:${port}`;
  cluster = await Cluster.start();
});

afterAll(async () => {
  await cluster?.stop();
  target.close();
});

const call = ([command = '', ...args]: readonly string[], surroundings?: CommandSurroundings) =>
  run([command, '--url', cluster.url(0), ...args], surroundings);
const out = async (...args: readonly string[]) => (await call(args)).out;
const register = (name: string, ...args: readonly string[]) =>
  call(['register', name, '--id', name, '--version', '1.0.0', '--interface', `REST=${url}`, ...args], {
    isTerminal: true,
  });

it('registers checks from options and from a file', async () => {
  await register(
    'flags',
    '--check',
    'http=/health?a=b',
    '--check',
    'TCP',
    '--check',
    'ttl',
    '--check-interval',
    '3s',
    '--check-timeout',
    '2',
    ...['--check-failures-before-critical', '4', '--check-failures-before-warning', '3'],
    ...['--check-success-before-passing', '2'],
  );
  expect(JSON.parse(await out('get', 'flags/flags', '-o', 'json')).checks).toMatchObject([
    { type: 'http', target: `${url}/health?a=b`, interval: 3, timeout: 2 },
    {
      type: 'tcp',
      target: new URL(url).host,
      interval: 3,
      timeout: 2,
      failures_before_critical: 4,
      failures_before_warning: 3,
      success_before_passing: 2,
    },
    { type: 'ttl', interval: 10 },
  ]);
  const record = { name: 'file', id: 'file', version: '1.0.0', interfaces: { REST: url }, permanent: true };
  const input = JSON.stringify({ ...record, checks: [{ type: 'http', interval: 20 }] });
  await call(['register', '--file', '-', '--check-interval', '7'], { input });
  expect(JSON.parse(await out('get', 'file/file', '-o', 'json'))).toMatchObject({
    ...record,
    checks: [{ interval: 7 }],
  });
});

it.each([
  [['--check', 'tcp'], 'needs no heartbeats. It is removed if a check keeps failing.'],
  [['--permanent'], 'needs no heartbeats. It stays until you deregister hint/hint.'],
  [['--check', 'ttl'], 'sends no heartbeats, so the registry soon removes the instance'],
  [['--check', 'ttl', '--permanent'], 'sends no heartbeats, so the instance is soon unhealthy'],
])('explains what happens to an instance with %j', async (args, text) => {
  expect(await register('hint', ...args)).toMatchObject({ code: 0, err: expect.stringContaining(text) });
});

it.each([
  [['--check', '/health'], '--check must be TYPE or TYPE=TARGET'],
  [['--check', 'http='], '--check must be TYPE or TYPE=TARGET'],
  [['--check', 'ttl=30'], '--unhealthy-after'],
  [['--check-timeout', '2'], '--check-timeout needs a check that is probed'],
  [['--check', 'tcp', '--check-failures-before-critical', '0'], 'must be a number of probes'],
  [['--check', 'tcp', '--check-interval', 'often'], '--check-interval must be a number of seconds'],
  [['--check', 'grpc', '--ready-at', 'localhost:1', '--keep-alive', '--', 'true'], 'checks.0.target must be host:port'],
])('rejects %j', async (args, text) => {
  expect(await register('wrong', ...args)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
});

it('shows why a check fails, and no heartbeat as the reason', async () => {
  const lease = ['--heartbeat-interval', '1', '--unhealthy-after', '2', '--remove-after', '8'];
  const { revision } = JSON.parse(
    (await register('web', '--check', 'http', '--check-interval', '1', ...lease, '-o', 'json')).out,
  );
  await expect.poll(() => out('get', 'web')).toMatch(/CHECKS\nweb +web +up .* passing\n$/);
  status = 503;
  const reason = 'http is critical (HTTP 503)';
  await expect.poll(() => out('list', 'web')).toContain(reason);
  expect(await out('get', 'web', '-o', 'wide')).toMatch(/Z {2}- {2}/);
  const waited = await call(['wait', 'web', '--timeout', '100ms']);
  expect(waited.err).toContain(`web is unhealthy because check ${reason}`);
  expect(waited.err).not.toContain('heartbeat');
  await expect.poll(() => out('history', 'web')).toContain('status: unhealthy → removed, check http failed: HTTP 503');
  expect(await out('history', 'web')).toContain(
    'status: up → unhealthy, checks.http: passing (HTTP 200) → critical (HTTP 503)',
  );
  for (const isTerminal of [false, true]) {
    const signals = new EventEmitter();
    const onWrite = (text: string) => text.includes('expired') && signals.emit('SIGINT');
    const watched = await call(['watch', 'web', '--from', String(revision)], { signals, onWrite, isTerminal });
    const line = isTerminal
      ? `web/web  unhealthy  check ${reason}\n`
      : ` web/web unhealthy 1.0.0 status,checks # check ${reason}\n`;
    expect(watched.out).toContain(line);
  }
});

it('applies a changed header, and reports that a dry run cannot see it', async () => {
  const apply = (key: string, ...args: readonly string[]) => {
    const input = `name: db\ninterfaces: { REST: "${url}" }\nchecks: [{ type: tcp }, { type: http, headers: { key: ${key} } }]`;
    return call(['apply', '-', ...args], { input });
  };
  expect((await apply('one')).out).toBe('created db/db\n');
  expect(await apply('two', '--dry-run')).toMatchObject({
    out: 'unchanged db/db (dry run)\n',
    err: expect.stringContaining('headers and bodies of checks were not compared'),
  });
  expect((await apply('two')).out).toBe('changed db/db\n');
  expect((await apply('two')).out).toBe('unchanged db/db\n');
});

it('applies a file again without a change if several members are named, and one address does not respond', async () => {
  const urls = [`http://127.0.0.1:${await freePorts(1)}`, ...cluster.urls].join();
  const input = `name: cache\ninterfaces: { REST: "${url}" }\nchecks: [{ type: tcp }]`;
  for (const result of ['created', ...Array(5).fill('unchanged')]) {
    expect((await run(['apply', '-', '--url', urls], { input })).out).toBe(`${result} cache/cache\n`);
  }
});

it('shows the worst check first, and its output as text', async () => {
  const checks = [
    { id: 'a', type: 'tcp', status: 'warning', output: '' },
    { id: 'b', type: 'ttl', status: 'critical', output: 'one\n\u001b[2Jtwo' },
  ];
  const member = await ScriptedMember.start(() => ({ body: [recordOf('db', 'db', { checks })] }));
  onTestFinished(() => member.stop());
  expect((await run(['get', 'db', '--url', member.url])).out).toContain(
    'b is critical (one \uFFFD[2Jtwo), and 1 more\n',
  );
});
