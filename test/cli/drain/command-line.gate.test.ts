/** Runs `drain` against a real registry. restart.gate.test.ts has the cases that need much time. */

import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { call } from '../../harness/rest.ts';
import { type CommandSurroundings, run } from '../command-line.ts';

const page = readFileSync(new URL('../../../docs/restart.md', import.meta.url), 'utf8');
const blocks = (language: string) =>
  [...page.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 'gs'))].map(([, code = '']) => code);
const wordsOf = (line: string) =>
  (line.replace(/^.*?chora-manifest drain /, '').match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replaceAll('"', ''));
const withoutTimes = (text: string) => text.replace(/\d{4}-[\dT:-]+Z/g, 'TIME');

let registry: TestRegistry;
let client: ManifestClient;
beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
});
afterAll(async () => {
  client.close();
  await registry.close();
});

const drain = (args: readonly string[], surroundings?: CommandSurroundings) =>
  run(['drain', '--url', registry.url, ...args], surroundings);
const draining = async (name: string) =>
  (await client.getInstances(name)).flatMap(({ id, draining }) => (draining ? id : []));

/** Registers three instances with the metadata of the manual. */
async function register(name: string, metadata = parse(blocks('yaml')[0] ?? '').metadata): Promise<void> {
  const ttl = { unhealthy_after: 600, remove_after: 1_200 };
  for (const id of [1, 2, 3].map((number) => `${name}-${number}`))
    await client.register({ name, id, version: '1.0.0', interfaces: { CLI: id }, metadata, ttl });
}

/** `drain` connects to the port of a service, so that port must belong to the test. */
async function listen(): Promise<Server> {
  const server = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

/** Sends a heartbeat for each node and its service, as their agents do. */
async function beatForNodes(): Promise<void> {
  for (const { name, id } of await client.list({ services: ['manifest-agent', 'pg'] }))
    await client.heartbeat({ name, id });
}

/** Registers a node and its one service, as its agent does after the boot with this number. */
async function boot(name: string, server: Server, number: number): Promise<void> {
  const node = { name, address: '127.0.0.1', meta: {}, version: '0.3.0' };
  const claim = { id: `boot${name.at(-1)}${number}`, previous: `boot${name.at(-1)}${number - 1}` };
  for (const each of [null, { Name: 'pg', Port: (server.address() as AddressInfo).port, Meta: { min_up: '1' } }]) {
    const { status } = await call(registry.url, 'PUT', '/v1/agent/hosted', { node, claim, service: each, checks: [] });
    expect(status).toBe(200);
  }
}

it('prints what the manual shows for a refusal', async () => {
  await register('mailer');
  const session = blocks('console')[0] ?? '';
  const [shown, codes] = [[] as string[], [] as number[]];
  for (const line of session.match(/(?<=^\$ ).*/gm) ?? []) {
    const { code, out, err } = await drain(wordsOf(line));
    shown.push(`$ ${line}\n${out}${err}`);
    codes.push(code);
  }
  expect([withoutTimes(shown.join('')), codes]).toEqual([withoutTimes(session), [0, 9, 0]]);
});

it('applies --min-up, --wait and --force', async () => {
  await register('shop', {});
  expect(await drain(['shop/shop-1', '--min-up', '3'])).toMatchObject({
    code: 9,
    err: expect.stringMatching(/at the moment\. .*\nhint: Add --wait 10m if .* --force to drain it anyway\.\n$/),
  });
  await drain(['shop/shop-1']);
  expect((await drain(['shop/shop-2', '--min-up', '2', '--wait', '100ms'])).code).toBe(6);
  let undoing: Promise<unknown> | undefined;
  const onError = () => (undoing ??= client.setMaintenance({ name: 'shop', id: 'shop-1', draining: false }));
  expect((await drain(['shop/shop-2', '--min-up', '2', '--wait', '1m'], { onError })).code).toBe(0);
  await register('shop');
  expect((await drain(['shop/shop-3'])).code).toBe(9);
  expect((await drain(['shop/shop-3', '--force'])).code).toBe(0);
  expect(await draining('shop')).toEqual(['shop-2', 'shop-3']);
});

it.each([
  [[], "missing required argument 'NAME'"],
  [['a', 'b', 'systemctl'], "too many arguments for 'drain'. Expected 2 arguments but got 3.\nhint: write --"],
  [['a', '--node', 'db-1'], 'omit "a"'],
  [['a/b', '--undo', '--', 'true'], '--undo drains nothing, so it cannot be combined with a command'],
  [['a/b', '--weight', '5', '--wait', '1m'], '--weight drains nothing, so it cannot be combined with --wait'],
  [['--node', 'db-1', '--weight', '5'], 'cannot be combined with --node'],
  [['a/b', '--force', '--min-up', '2'], 'cannot be combined with --min-up'],
  [['a/b', '--min-up', 'two'], '--min-up must be a whole number'],
  [['a/b', '--stay-up', '1m'], '--stay-up applies to a restart, so it needs a command'],
  [['a/b', '--wait', 'soon'], '--wait must be a time'],
])('rejects %j', async (args, message) => {
  expect(await drain(args)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

it('still accepts -- before the name or the id', async () => {
  await register('old', {});
  expect((await drain(['--', 'old', 'old-1'])).out).toBe('old/old-1 is draining\n');
  expect((await drain(['old', '--', 'old-2'])).out).toBe('old/old-2 is draining\n');
});

it('runs no command that is missing, or whose id is mistyped', async () => {
  await register('pdf');
  expect((await drain(['pdf/pdf-1', '--', 'no-such-program'])).code).toBe(127);
  expect(await drain(['pdf/pdf1', '--', 'true'])).toMatchObject({
    code: 3,
    err: expect.stringContaining('hint: the instances of pdf are pdf-1, pdf-2 and pdf-3'),
  });
  expect(await draining('pdf')).toEqual([]);
});

it('runs the command for an instance that has been deregistered', async () => {
  await register('gone');
  await client.deregister({ name: 'gone', id: 'gone-1' });
  expect(await drain(['gone/gone-1', '--', 'false'])).toMatchObject({
    code: 10,
    err: expect.stringContaining('exit code 1. gone/gone-1 is not registered, so it has no drain.'),
  });
});

// Each of these tests waits five seconds for the clients.
describe.concurrent('with a command', () => {
  it('prints what the manual shows for a restart', async () => {
    await register('mail');
    await client.setMaintenance({ name: 'mail', id: 'mail-1', draining: true });
    const session = (blocks('console')[1] ?? '').replaceAll('billing', 'mail').replaceAll('systemctl', 'true');
    const [line = '', ...shown] = session.split('\n');
    const onError = async (err: string) => {
      if (err.endsWith('Z.\n')) await client.setMaintenance({ name: 'mail', id: 'mail-1', draining: false });
      if (!err.endsWith('heartbeats\n')) return;
      await register('mail');
      beating = setInterval(() => client.heartbeat({ name: 'mail', id: 'mail-2' }).catch(() => {}), 200);
    };
    let beating: NodeJS.Timeout | undefined;
    const { code, out, err } = await drain(wordsOf(line), { onError });
    clearInterval(beating);
    // The long lease of this test extends the limit.
    const printed = withoutTimes(err + out).replace('40m00s', '30m');
    expect([code, printed, await draining('mail')]).toEqual([0, withoutTimes(shown.join('\n')), []]);
  });

  it('keeps a drain that it has not begun', async () => {
    const key = { name: 'parked', id: 'parked-1' };
    await client.register({ ...key, version: '1.0.0', interfaces: { CLI: 'x' }, permanent: true });
    await drain(['parked/parked-1', '--reason', 'bad disk']);
    expect([await drain(['parked/parked-1', '--', 'true']), await draining('parked')]).toMatchObject([
      { code: 0, out: 'parked/parked-1 is up, and stays drained, because it has another drain\n' },
      ['parked-1'],
    ]);
  });

  it.for([
    ['clients to notice', 'early', []],
    ['is up again', 'late', ['late-1']],
  ] as const)('handles SIGTERM after the line with "%s"', async ([moment, name, drained]) => {
    await register(name);
    const signals = new EventEmitter();
    const onError = (err: string) => err.endsWith(`${moment}\n`) && signals.emit('SIGTERM');
    const { code } = await drain([name, `${name}-1`, '--', 'true'], { signals, onError });
    expect([code, await draining(name), signals.eventNames()]).toEqual([143, drained, []]);
  });

  it('drains and reboots a node as the manual shows', async ({ onTestFinished }) => {
    const [reboot = [], lasting = [], undo = []] = blocks('console').slice(2).join('').trim().split('\n').map(wordsOf);
    const [first, second] = [await listen(), await listen()];
    // The heartbeats keep the nodes alive. After the reboot, they are also the proof for a service without checks.
    const beating = setInterval(() => beatForNodes().catch(() => {}), 500);
    onTestFinished(() => {
      clearInterval(beating);
      for (const server of [first, second]) server.close();
    });
    await boot('db-1', first, 1);
    await boot('db-2', second, 1);
    expect((await drain(lasting)).out).toBe('node db-1 is draining, with 1 instance\n');
    expect((await drain(['--node', 'db-2'])).code).toBe(9);
    expect((await drain(undo)).out).toBe('node db-1 is in use, with 1 instance\n');
    expect((await drain(['--node', 'db-9', '--', 'true'])).code).toBe(3);

    let beforeBoot: readonly string[] = [];
    const onError = async (err: string) => {
      if (!err.endsWith('or stay up for 120 s\n')) return;
      beforeBoot = await draining('pg');
      await boot('db-1', first, 2);
    };
    expect(reboot.at(-1)).toBe('reboot');
    const { out } = await drain([...reboot.slice(0, -1), 'true'], { onError });
    expect([beforeBoot.length, out, await draining('pg')]).toEqual([1, 'node db-1 is up and in use again\n', []]);
  });
});
