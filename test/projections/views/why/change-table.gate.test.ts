import { beforeEach, describe, expect, test } from 'vitest';
import { explanationOf } from '../../../../src/server/api/mcp/past.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { agentService, nodeKey } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { CalledWorld, type Traffic } from '../verdict/called-world.ts';
import { whyOf } from '../verdict/reporters.ts';

let world: CalledWorld;
const needs = { dependencies: ['cache'] };
const payFails: Traffic = { shop: { 'pay-1': { failure: '500' }, 'pay-2': { failure: '500' } } };

beforeEach(() => {
  world = new CalledWorld();
  world.start('disk/disk-1');
  for (const n of [1, 2, 3]) world.start(`cache/cache-${n}`, { host: `10.0.3.${n}`, dependencies: ['disk'] });
  for (const n of [1, 2]) world.start(`pay/pay-${n}`, { host: `10.0.1.${n}`, ...needs });
  world.start('shop/shop-1');
  world.wait(3_700);
});

const readRows = async (service = 'pay') =>
  ((await whyOf(world, service)).changes ?? []).map(({ subject, text }) => `${subject}: ${text}`);

function replace(instance: string, successor: string, options: Parameters<CalledWorld['start']>[1]): void {
  world.stop(instance, 'stopped by SIGTERM');
  world.wait(2);
  world.start(successor, options);
}

describe('the table of changes', () => {
  test('is absent for a service without a problem', async () => {
    replace('cache/cache-1', 'cache/cache-1', { host: '10.0.3.1' });
    world.start('pay/pay-3', needs);
    expect(await whyOf(world, 'pay')).not.toHaveProperty('changes');
  });

  test('has one row for equal stops in a declared dependency, in the API and in the tool for AI agents', async () => {
    const at = world.now;
    world.stop('cache/cache-1', 'stopped by SIGTERM');
    world.wait(3);
    world.stop('cache/cache-2', 'stopped by SIGTERM');
    const until = world.now;
    world.call(payFails);
    const answer = await whyOf(world, 'pay');
    const instances = { instances: ['cache-1', 'cache-2'], instances_total: 2 };
    const row = { at, until, kind: 'stop', subject: 'cache', service: 'cache', ...instances };
    expect(answer.changes).toEqual([{ ...row, actors: ['ops (10.0.0.8)'], text: 'cache-1 and cache-2 stopped' }]);
    expect(answer).not.toHaveProperty('cause');
    expect(explanationOf(answer).changes).toEqual(answer.changes);
  });

  test.each<[string[], () => unknown]>([
    [['pay: pay-3 added'], () => world.start('pay/pay-3', needs)],
    [['pay: pay-3 added with version 2.0.0'], () => world.start('pay/pay-3', { version: '2.0.0' })],
    [['pay: pay-1 restarted'], () => replace('pay/pay-1', 'pay/pay-1', { host: '10.0.1.1', ...needs })],
    [
      ['cache: cache-9 restarted'],
      () => replace('cache/cache-1', 'cache/cache-9', { host: '10.0.3.1', dependencies: ['disk'] }),
    ],
    [
      ['cache: cache-1 stopped', 'cache: cache-9 added'],
      () => replace('cache/cache-1', 'cache/cache-9', { host: '10.0.3.9' }),
    ],
    [
      ['cache: cache-1 got the address 10.0.3.9:80'],
      () => replace('cache/cache-1', 'cache/cache-1', { host: '10.0.3.9' }),
    ],
    [
      ['cache: cache-1 restarted, and changed metadata (dependencies)'],
      () => replace('cache/cache-1', 'cache/cache-1', { host: '10.0.3.1' }),
    ],
    [['cache: cache-1 drained: "new disk"'], () => world.drain('cache/cache-1', true, 'new disk')],
    [['disk: disk-1 deployed with version 2.0.0'], () => world.start('disk/disk-1', { version: '2.0.0' })],
    [['shop: shop-1 deployed with version 2.0.0'], () => world.start('shop/shop-1', { version: '2.0.0' })],
    [['cache: cache-1 crashed with exit code 7'], () => world.crash('cache/cache-1')],
    [['billing: b-1 added'], () => world.start('billing/b-1', { host: '10.0.1.1' })],
    [['billing: b-1 added'], () => world.start('billing/b-1', { host: '10.0.9.9', dependencies: ['pay'] })],
    [[], () => world.start('billing/b-1', { host: '10.0.9.9' })],
    [[], () => [world.drain('cache/cache-1'), world.wait(700)]],
  ])('has the rows %j before failing calls', async (rows, change) => {
    change();
    world.call(payFails);
    expect(await readRows()).toEqual(rows);
  });

  test('does not call it a restart if an instance registers again after its expiry', async () => {
    world.lapse('cache/cache-1', 'removed');
    world.start('cache/cache-1', { host: '10.0.3.1', dependencies: ['disk'] });
    world.call(payFails);
    expect(await readRows()).toEqual(['cache: cache-1 expired', 'cache: cache-1 registered again']);
  });

  test('keeps the stop of a restart if the problem began in between', async () => {
    world.stop('cache/cache-1', 'stopped by SIGTERM');
    world.call(payFails);
    world.start('cache/cache-1', { host: '10.0.3.1', dependencies: ['disk'] });
    expect(await readRows()).toEqual(['cache: cache-1 stopped', 'cache: cache-1 restarted']);
  });

  test('covers a dependency that only the calls show', async () => {
    world.start('pay/pay-3', needs);
    world.call(payFails);
    expect(await readRows('shop')).toEqual(['pay: pay-3 added']);
  });

  test('covers the nodes of the service, and no others', async () => {
    for (const name of ['h1', 'h2']) {
      const node = { name, address: `10.0.7.${name[1]}`, meta: {}, version: '0.7.0' };
      const { body, own } = toHostedRegistration({ node, service: null, checks: [], maintenance: null });
      const record = { ...registration(agentService, name, body.metadata), ...own };
      world.apply({ type: 'register', registration: record, validateDependencies: false });
    }
    world.start('pay/pay-3', { [nodeKey]: 'h1' });
    world.wait(900);
    for (const name of ['h1', 'h2']) world.drain(`${agentService}/${name}`);
    world.call(payFails);
    expect((await whyOf(world, 'pay')).changes).toMatchObject([{ kind: 'drain', subject: 'node', nodes: ['h1'] }]);
  });

  test('has only the environment of the problem, and what its instances reach', async () => {
    for (const environment of ['production', 'staging'] as const) {
      world.start(`db/db-${environment}`, { environment });
      world.start(`tax/tax-${environment}`, { environment, dependencies: ['db'] });
    }
    world.wait(3_700);
    world.start('db/db-2', { environment: 'staging' });
    world.start('tax/tax-2', { environment: 'staging' });
    world.start('db/db-3', { environment: 'production' });
    world.crash('tax/tax-production');
    expect((await readRows('tax')).sort()).toEqual(['db: db-3 added', 'tax: tax-production crashed with exit code 7']);
  });

  test('has the first start of a service only if nothing else has changed before the problem', async () => {
    world.start('db/db-1');
    world.start('tax/tax-1', { dependencies: ['db'] });
    world.start('fee/fee-1');
    world.wait(20);
    world.start('db/db-2');
    world.wait(20);
    world.crash('tax/tax-1');
    world.crash('fee/fee-1');
    expect(await readRows('tax')).toEqual(['db: db-2 added', 'tax: tax-1 crashed with exit code 7']);
    expect(await readRows('fee')).toEqual(['fee: fee-1 added', 'fee: fee-1 crashed with exit code 7']);
  });

  test('ends with an outage that is over', async () => {
    world.crash('shop/shop-1');
    world.wait(90);
    world.start('shop/shop-1');
    world.wait(60);
    world.start('shop/shop-2');
    expect(await readRows('shop')).toEqual(['shop: shop-1 crashed with exit code 7', 'shop: shop-1 restarted']);
  });

  test('stays when the failing calls have ended, and is the same for a time during them', async () => {
    world.stop('cache/cache-1', 'stopped by SIGTERM');
    const first = world.call(payFails, 3);
    world.wait(300);
    world.start('cache/cache-4');
    for (const at of [undefined, first]) {
      const { changes, summary, verdict } = await whyOf(world, 'pay', undefined, at);
      expect(verdict?.needs_attention).toBeFalsy();
      expect(changes).toMatchObject([{ subject: 'cache', text: 'cache-1 stopped' }]);
      expect(summary).toContain(`shop reported failing calls to pay from ${first.slice(0, 19)}Z to `);
    }
  });

  test('does not hide the calls that have failed after its outage', async () => {
    world.crash('shop/shop-1');
    world.wait(5);
    world.start('shop/shop-1');
    world.wait(60);
    world.call({ pay: { 'shop-1': { failure: '503' } } }, 1);
    world.wait(60);
    expect((await whyOf(world, 'shop')).summary).toContain('20 or more calls from pay to shop-1 got 503.');
  });

  test('keeps a release if ten dependencies gain an instance after it', async () => {
    const dependencies = [...'abcdefghij'].map((letter) => `lib-${letter}`);
    world.start('pay/pay-1', { host: '10.0.1.1', version: '2.0.0', dependencies });
    world.wait(3);
    for (const name of dependencies) world.start(`${name}/${name}-1`);
    world.call(payFails);
    expect(await readRows()).toContain('pay: pay-1 deployed with version 2.0.0');
  });

  test('keeps a release if ten dependencies get a release after it', async () => {
    const dependencies = [...'abcdefghij'].map((letter) => `lib-${letter}`);
    for (const name of dependencies) world.start(name);
    world.start('pay/pay-1', { host: '10.0.1.1', version: '2.0.0', dependencies });
    world.wait(3);
    for (const name of dependencies) world.start(name, { version: '2.0.0' });
    world.call(payFails);
    expect(await readRows()).toContain('pay: pay-1 deployed with version 2.0.0');
  });

  test('has the last changes before the problem if thousands of events came before them', async () => {
    for (let n = 0; n < 5_500; n++) world.start('pay/job');
    world.wait(60);
    world.drain('pay/pay-2');
    world.start('billing/b-1', { host: '10.0.1.1' });
    world.call({ shop: { 'pay-1': { failure: '500' } } });
    expect(await readRows()).toEqual(expect.arrayContaining(['pay: pay-2 drained', 'billing: b-1 added']));
  });

  test('keeps the ten rows that came last before the problem, and says where the others are', async () => {
    const first = world.now;
    for (let n = 1; n <= 12; n++) {
      world.start('disk/disk-1', { version: `2.0.${n}` });
      world.wait(5);
    }
    world.call(payFails);
    world.start('pay/pay-3', needs);
    const { changes = [], more_changes_since = '' } = await whyOf(world, 'pay');
    expect(changes.map(({ after }) => after)).toEqual([3, 4, 5, 6, 7, 8, 9, 10, 11, 12].map((n) => `2.0.${n}`));
    expect(Date.parse(more_changes_since)).toBeLessThan(Date.parse(first));
  });
});

describe('the facts of the kind change', () => {
  const readChanges = async () =>
    (await whyOf(world, 'pay')).facts.flatMap(({ kind, text }) => (kind === 'change' ? text : []));

  test('omit the later changes of a row that spans the beginning of the problem', async () => {
    world.stop('cache/cache-1', 'stopped by SIGTERM');
    world.call(payFails, 3);
    world.stop('cache/cache-2', 'stopped by SIGTERM');
    expect(await readRows()).toEqual(['cache: cache-1 and cache-2 stopped']);
    expect(await readChanges()).toEqual(['cache: cache-1 stopped.']);
  });

  test('have the release that ended the last instance, long after another instance had failed', async () => {
    world.crash('pay/pay-1');
    world.wait(1_200);
    world.start('pay/pay-2', { host: '10.0.1.2', version: '2.0.0' });
    world.wait(20);
    world.crash('pay/pay-2');
    expect(await readChanges()).toEqual(['Version 2.0.0 was deployed.']);
  });
});

test('a service that has stayed up names the recent failure of a dependency after its verdict', async () => {
  world.crash('cache/cache-1');
  const crashed = world.now.slice(0, 19);
  world.wait(3);
  world.start('cache/cache-1', { host: '10.0.3.1', dependencies: ['disk'] });
  expect((await whyOf(world, 'pay')).summary).toBe(
    `pay is up: 2 instances are serving. Its dependency cache is up, after a failure at ${crashed}Z.`,
  );
  world.wait(601);
  expect(await whyOf(world, 'pay')).not.toHaveProperty('current_facts');
});

describe('a dependency that is down', () => {
  test.each<[string, () => unknown]>([
    ['calls that fail within two reports', () => world.call(payFails)],
    [
      'instances that give up after minutes',
      () => [world.wait(120), world.crash('pay/pay-1'), world.crash('pay/pay-2')],
    ],
  ])('is a likely cause of %s', async (_, fail) => {
    for (const n of [1, 2, 3]) world.crash(`cache/cache-${n}`);
    world.wait(10);
    fail();
    expect(await whyOf(world, 'pay')).toMatchObject({ cause: 'dependency', cause_path: ['pay', 'cache'] });
  });

  test.each(['timeout', '504'] as const)('is a likely cause of calls that end in a %s after 30 s', async (failure) => {
    for (const n of [1, 2, 3]) world.crash(`cache/cache-${n}`);
    world.wait(30);
    world.call({ shop: { 'pay-1': { failure }, 'pay-2': { failure } } });
    expect(await whyOf(world, 'pay')).toMatchObject({ cause: 'dependency', cause_path: ['pay', 'cache'] });
  });

  test.each<[string, number, () => unknown, string]>([
    ['calls', 60, () => world.call(payFails), 'calls to pay began to fail'],
    ['instances', 700, () => [world.crash('pay/pay-1'), world.crash('pay/pay-2')], 'pay began to fail'],
  ])('is stated with both times if %s fail %i s later', async (_, seconds, fail, words) => {
    for (const n of [1, 2, 3]) world.crash(`cache/cache-${n}`);
    const crashed = world.now.slice(0, 19);
    world.wait(seconds);
    fail();
    const { likely_causes, summary, began_at = '' } = await whyOf(world, 'pay');
    expect(likely_causes).toBeUndefined();
    expect(summary).toContain(`cache went down at ${crashed}Z, and ${words} at ${began_at.slice(0, 19)}Z.`);
  });
});

test('a release that was rolled back is no fact beside a failure of the earlier version', async () => {
  world.start('tax/tax-1', { version: '1.0.0' });
  world.wait(3_700);
  for (const version of ['2.0.0', '1.0.0']) {
    world.stop('tax/tax-1', 'stopped by SIGTERM');
    world.start('tax/tax-1', { version });
    world.wait(5);
    world.crash('tax/tax-1');
    if (version === '2.0.0') world.start('tax/tax-1', { version });
  }
  expect((await whyOf(world, 'tax')).summary).not.toContain('2.0.0');
});

test('rare failures before an outage of calls do not move its beginning', async () => {
  const rare = { failure: '500', calls: 20, failures: 2 } as const;
  world.call({ shop: { 'pay-1': rare, 'pay-2': rare } }, 4);
  const began = world.call(payFails, 6);
  expect((await whyOf(world, 'pay')).began_at).toBe(began);
});

test('the problem of a service that is up comes before its verdict', async () => {
  world.call(payFails);
  const { statements = [], summary } = await whyOf(world, 'shop');
  expect(statements.map(({ kind }) => kind)).toEqual(['fact', 'verdict']);
  expect(summary).toBe(statements.map(({ text }) => text).join(' '));
});
