import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { run } from '../../command-line.ts';

useVirtualTime();

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());

beforeEach(async () => {
  for (const id of ['billing-1', 'billing-2']) {
    const instance = ['--id', id, '--version', '1.0.0', '--interface', `REST=http://${id}`];
    await run(['register', 'billing', ...instance, '--url', registry.url]);
    await run(['drain', 'billing', id, '--undo', '--weight', '100', '--url', registry.url]);
  }
});

const drain = (...args: readonly string[]) => run(['drain', ...args, '--url', registry.url]);
const statuses = async () => (await run(['get', 'billing', '--url', registry.url])).out.match(/billing-\d +\S+/g);

it('drains an instance until it is undone, and lists it last', async () => {
  expect(await drain('billing', 'billing-1')).toEqual({ code: 0, out: 'billing/billing-1 is draining\n', err: '' });
  expect(await statuses()).toEqual(['billing-2  up', 'billing-1  up,draining']);
  expect((await drain('billing', 'billing-1', '--undo')).out).toBe('billing/billing-1 is in use\n');
  expect(await statuses()).toEqual(['billing-1  up', 'billing-2  up']);
});

it('warns if another id without heartbeats keeps the address in use', async () => {
  const atAddress = ['--version', '1.0.0', '--interface', 'REST=http://orders', '--permanent', '--url', registry.url];
  for (const id of ['earlier', 'current']) await run(['register', 'orders', '--id', id, ...atAddress]);
  expect(await drain('orders', 'current')).toMatchObject({
    code: 0,
    err: expect.stringContaining('orders/earlier has the same address as orders/current and is not drained'),
  });
});

/** The gate installs it. */
const hasJq = process.env.CI === 'true' || spawnSync('jq', ['--version']).status === 0;

it.skipIf(!hasJq)('drains an instance also for scripts that use the example in "get --help"', async () => {
  const [, arguments_ = '', filter = ''] =
    /chora-manifest (list .*) \\\n +\| jq -r '(.*)'/.exec((await run(['get', '--help'])).out) ?? [];
  const address = async () => {
    const { out } = await run([...arguments_.split(' '), '--url', registry.url]);
    return spawnSync('jq', ['-r', filter], { input: out, encoding: 'utf8' }).stdout;
  };
  expect(await address()).toBe('http://billing-1\n');
  await drain('billing', 'billing-1');
  expect(await address()).toBe('http://billing-2\n');
  await drain('billing', 'billing-2');
  expect(await address()).toBe('');
});

it('warns if clients have no other instance, and names the interfaces that have none at all', async () => {
  await drain('billing', 'billing-1');
  expect((await drain('billing', 'billing-2')).err).toBe(
    'warning: no other instance of billing is up, so clients still use this one\n' +
      "warning: billing now has no instance in Consul's API (draining)\n",
  );
});

it('does not warn if clients use another instance that is not up either', async () => {
  await registry.advance(31_000);
  expect((await drain('billing', 'billing-1')).err).toBe('');
  expect(await statuses()).toEqual(['billing-2  unhealthy', 'billing-1  unhealthy,draining']);
});

it('changes the weight', async () => {
  expect((await drain('billing', 'billing-1', '--weight', '10')).out).toBe(
    'billing/billing-1 is in use with weight 10\n',
  );
  const { out } = await drain('billing', 'billing-1', '-o', 'json');
  expect(JSON.parse(out)).toMatchObject({ name: 'billing', id: 'billing-1', draining: true, weight: 10 });
});

it('keeps the weight of a canary that was drained', async () => {
  await drain('billing', 'billing-1', '--weight', '10');
  await drain('billing', 'billing-1');
  expect((await drain('billing', 'billing-1', '--undo')).out).toBe('billing/billing-1 is in use with weight 10\n');
});

it.each([
  [['billing', 'billing-3'], 3, 'hint: the instances of billing are billing-1 and billing-2\n'],
  [
    ['bling', 'billing-1'],
    3,
    'hint: no instance of bling is registered; run "chora-manifest services" to see all services',
  ],
  [['billing', 'billing-1', '--weight', '0'], 2, '--weight must be a whole number, at least 1, not "0"'],
  [['billing', 'billing-1', '--weight', '70000'], 2, 'weight must be at most 65535'],
])('reports what is wrong with %j', async (args, code, message) => {
  expect(await drain(...args)).toMatchObject({ code, err: expect.stringContaining(message) });
});

it.each([['get'], ['drain'], ['update', '--tag', 'core'], ['deregister']])(
  '%s accepts NAME/ID, as "list -o name" prints it',
  async (...command) => {
    const { code, out } = await run([...command, '--url', registry.url, 'billing/billing-1']);
    expect([code, out.match(/billing-\d/)?.[0], out.includes('billing-2')]).toEqual([0, 'billing-1', false]);
  },
);

it('explains how to find a missing id', async () => {
  expect(await drain('billing')).toMatchObject({ code: 2, err: expect.stringContaining('chora-manifest get billing') });
});

it('explains that options belong after the command', async () => {
  const { code, err } = await run(['--url', registry.url, 'drain', 'billing', 'billing-1']);
  expect([code, err]).toEqual([2, expect.stringContaining('write options after the command')]);
});

it.each(['drain', 'deregister'])('%s --reason is shown in the history', async (command) => {
  const reason = `a reason to ${command} & more`;
  expect(await run([command, 'billing/billing-1', '--reason', reason, '--url', registry.url])).toMatchObject({
    code: 0,
  });
  await expect.poll(async () => (await run(['history', 'billing', '--url', registry.url])).out).toContain(reason);
});
