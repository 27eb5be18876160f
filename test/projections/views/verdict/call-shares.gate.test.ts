import { beforeEach, expect, test } from 'vitest';
import { CallReportStore } from '../../../../src/projections/history/call-report-store.ts';
import { CalledWorld } from './called-world.ts';
import { whyOf } from './reporters.ts';

let world: CalledWorld;
beforeEach(() => {
  world = new CalledWorld();
  for (const each of ['pay/pay-1', 'pay/pay-2', 'stock/stock-1', 'shop/shop-1']) world.start(each);
});

const summaryOf = async (service: string) => (await whyOf(world, service)).summary;
const refused = { failure: 'connection' } as const;
const fromOlderClient = { first_attempts: undefined, first_failures: undefined };

test('a call that has failed at two instances counts once, and the fields count its attempts', async () => {
  const half = { ...refused, first_attempts: 10, first_failures: 10 };
  world.call({ shop: { 'pay-1': half, 'pay-2': half } });
  const { summary, verdict } = await whyOf(world, 'pay');
  expect(summary).toContain('20 of 20 calls from shop to pay-1 and pay-2 got no connection.');
  expect(verdict?.failing_calls).toMatchObject({ calls: 40, failures: 40 });
});

test.each([
  [
    'one of the callers is older',
    { shop: { 'pay-1': refused }, job: { 'pay-1': { ...refused, ...fromOlderClient } } },
    40,
  ],
  ['only retries have failed', { shop: { 'pay-1': { ...refused, first_attempts: 0, first_failures: 0 } } }, 20],
])('a share is one of attempts if %s', async (_, traffic, attempts) => {
  world.call(traffic);
  expect(await summaryOf('pay')).toContain(`${attempts} of ${attempts} attempts from `);
});

test('a report of an older client ends the first attempts of the report before it', async () => {
  world.call({ shop: { 'pay-1': refused } });
  world.call({ shop: { 'pay-1': { ...refused, ...fromOlderClient, calls: 30 } } }, 1);
  expect(await summaryOf('pay')).toContain('30 of 30 attempts from shop');
});

test('a share of several kinds of failures is not given to the latest kind', async () => {
  world.call({ shop: { 'pay-1': { failure: '503', mixed_failures: true } } });
  expect(await summaryOf('pay')).toContain('20 of 20 calls from shop to pay-1 got 503 or failed otherwise.');
});

test.each([
  ['the instance that has reported', 'shop/shop-2', 'shop', 'shop-1'],
  ['a process if the reporting id is not listed', 'job/job-a job/job-b', 'job', '1 process of job'],
  ['the service if its only instance has another id', 'job/job-a', 'job', 'job'],
])('a share names %s', async (_, started, caller, name) => {
  for (const each of started.split(' ')) world.start(each);
  world.call({ [caller]: { 'pay-1': refused } });
  expect(await summaryOf('pay')).toContain(`20 of 20 calls from ${name} to pay-1`);
});

test('two ids from one address do not stand for a service with two instances', async () => {
  for (const each of ['job/job-a', 'job/job-b']) world.start(each);
  const lease_id = world.state.catalog.find('pay', 'pay-1')?.leaseId ?? 0;
  const instances = [{ name: 'pay', id: 'pay-1', lease_id, calls: 20, failures: 20, ...refused }];
  for (let round = 0; round < 2; round++) {
    world.wait(10);
    for (const id of ['before-restart', 'after-restart'])
      world.calls.callReports.add({ caller: { name: 'job', id }, instances }, '10.0.0.7', world.wallMs);
  }
  expect(await summaryOf('pay')).toContain('from 2 processes of job to pay-1');
});

test('the calls of a caller that is cut off do not stand for those of its siblings', async () => {
  world.start('shop/shop-2');
  world.call({ shop: { 'pay-1': refused, 'stock-1': refused } });
  expect(await summaryOf('shop')).toContain(
    'The caller shop-1 at 10.0.0.7 reaches no instance of pay and stock: 40 of 40 calls to them got no connection.',
  );
});

test('a share includes the calls of a named caller that a named instance has answered', async () => {
  const got500 = { failure: '500' } as const;
  const both = { 'pay-1': got500, 'pay-2': got500 };
  world.call({ job: both, mail: both, shop: { 'pay-1': got500, 'pay-2': {} } });
  expect(await summaryOf('pay')).toContain('100 of 120 calls from job, mail and shop to pay-1 and pay-2 got 500.');
});

test('rare failures are a share of the calls to all instances, also on a member that has only heard of them', async () => {
  const rare = { failure: '500', failures: 2 } as const;
  for (let round = 0; round < 2; round++) {
    world.call({ shop: { 'pay-1': { calls: 70 }, 'pay-2': rare } }, 1);
    world.call({ shop: { 'pay-1': rare, 'pay-2': { calls: 80 } } }, 1);
  }
  const own = world.calls.callReports;
  const other = new CallReportStore((name, id) => world.state.catalog.headerOf(name, id));
  other.heard(own.takeGossip(world.wallMs), world.wallMs);
  expect(other.about('pay')).toEqual(own.about('pay'));
  const { current_facts } = await whyOf(world, 'pay');
  expect(current_facts).toMatchObject([{ seen: 'some_calls', instances: ['pay-1'], calls: 100, failures: 2 }]);
  expect(await summaryOf('pay')).toContain('2 of 100 calls from shop to pay got 500 at pay-1.');
  expect(await summaryOf('shop')).toContain('2 of 100 calls from shop to pay got 500.');
});
