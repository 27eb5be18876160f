import { Registry } from '@prometheus-io/client';
import { beforeEach, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { renderTree } from '../../../../src/cli/terminal/graph-views.ts';
import { verdictBeside } from '../../../../src/server/api/mcp/verdicts.ts';
import { addVerdictGauges } from '../../../../src/server/api/metrics/verdict-gauges.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { messageOf } from '../../../../src/shared/grpc-messages/protocol.ts';
import type { CallFailure } from '../../../../src/shared/model/causes/call-reports.ts';
import { serves } from '../../../../src/shared/model/verdict.ts';
import { remarksOf } from '../../../../src/ui/pages/problem-summary.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { CalledWorld } from './called-world.ts';
import { readsOf, whyOf } from './reporters.ts';

let world: CalledWorld;
beforeEach(() => {
  world = new CalledWorld();
  world.stop('web', 'exit code 0');
  for (const each of ['billing/billing-1', 'billing/billing-2', 'stock/stock-1', 'shop/shop-1']) world.start(each);
});

function report(
  caller: string,
  outcomes: Record<string, CallFailure | undefined>,
  times = 2,
  address = '10.0.0.7',
): void {
  const instances = Object.entries(outcomes).map(([id, failure]) => {
    const name = id.slice(0, -2);
    const lease_id = world.state.catalog.find(name, id)?.leaseId ?? 0;
    const failures = failure ? 10 : 0;
    return { name, id, lease_id, calls: 10, failures, first_attempts: 10, first_failures: failures, failure };
  });
  for (let i = 0; i < times; i++) {
    world.calls.nowMs += 10_000;
    world.calls.callReports.add({ caller: { name: caller, id: `${caller}-1` }, instances }, address, world.calls.nowMs);
  }
}

const verdictOf = (service: string) => inOneGo(findingVerdict(world.records, service));
const problems = () => readsOf(world).overview.problems.map(({ service, kind }) => `${service} ${kind}`);

test('every report shows who saw which instance fail', async () => {
  for (const caller of ['shop', 'portal']) report(caller, { 'billing-1': '503', 'billing-2': undefined });
  const text = '20 of 20 calls from portal and shop to billing-1 got 503. Calls to billing-2 are answered.';
  const [verdict, { overview, graph }] = [verdictOf('billing'), readsOf(world)];
  expect((await whyOf(world, 'billing')).summary.replace(/\S+Z/, 'TIME')).toBe(
    `Calls to billing have been failing since TIME, while 2 instances are serving. ${text}`,
  );
  expect(renderOverview(overview, false)).toContain(text);
  expect(remarksOf(verdict)).toEqual([text]);
  expect(verdictBeside('up', verdict)).toEqual({ verdict: 'failing calls', failing_calls: text });
  expect(renderTree(graph, null, 'dependencies', false)).toContain('calls fail: shop → billing');
  expect([serves(verdict), verdict.ends_with_expect]).toEqual([true, undefined]);
  const registry = new Registry();
  addVerdictGauges(registry, async () => overview);
  expect(await registry.metrics()).toMatch(/manifest_service_failed_calls\{service="billing".*\} 20/);
});

test('why names a release whose instances fail their callers, unless one of them works', async () => {
  world.wait(3_600);
  for (const id of ['billing-1', 'billing-2']) world.start(`billing/${id}`, { version: '2.0.0' });
  report('shop', { 'billing-1': '500', 'billing-2': undefined });
  expect(await whyOf(world, 'billing')).not.toHaveProperty('cause');
  report('shop', { 'billing-1': '500', 'billing-2': '500' });
  expect(await whyOf(world, 'billing')).toMatchObject({
    cause: 'release',
    summary: expect.stringMatching(/got 500\. Version 2\.0\.0 .* Version 2\.0\.0 is the likely cause\.$/),
  });
});

test('why names a release that was rolled back, and is tried again later', async () => {
  for (const version of ['2.0.0', '1.0.0', '2.0.0']) {
    world.wait(900);
    world.start('billing/billing-1', { version });
  }
  report('shop', { 'billing-1': '500', 'billing-2': undefined });
  expect(await whyOf(world, 'billing')).toHaveProperty('cause', 'release');
});

test('the report on a caller does not take the calls to one instance for all calls to the service', async () => {
  report('shop', { 'billing-1': '500', 'billing-2': undefined });
  expect((await whyOf(world, 'shop')).summary).toContain('10 of 10 calls from shop to 1 instance of billing got 500.');
});

test('a question about an earlier time gets the failed calls of that time', async () => {
  const calm = world.now;
  world.wait(1_800);
  const hanging = new Date(world.wallMs + 15_000).toISOString();
  report('shop', { 'stock-1': 'timeout' });
  world.wait(120);
  expect((await whyOf(world, 'stock', undefined, hanging)).summary).toContain('from shop to stock-1 timed out');
  expect((await whyOf(world, 'stock', undefined, calm)).summary).not.toContain('timed out');
});

test('why follows the failing calls to the deepest failing service, which ranks first', async () => {
  const start = world.calls.nowMs;
  report('edge', { 'shop-1': 'timeout' });
  world.calls.nowMs = start;
  report('shop', { 'billing-1': 'timeout', 'billing-2': 'timeout' });
  world.calls.nowMs = start;
  report('billing', { 'stock-1': 'timeout' });
  const { cause, summary } = await whyOf(world, 'shop');
  expect(cause, summary).toBe('dependency');
  expect(summary).toContain('The likely cause is that calls from billing to stock fail (shop → billing → stock).');
  expect(problems()[0]).toBe('stock failing_calls');
});

test('a service without a working instance ranks before one that has lost an instance', () => {
  for (const id of [1, 2, 3]) world.start(`api/api-${id}`);
  world.wait(3_600);
  world.crash('api/api-1');
  report('shop', { 'stock-1': '503' });
  expect(problems()).toEqual(['stock failing_calls', 'api expired']);
});

test('both services state the pair if another caller reaches the same instances, and neither is blamed', async () => {
  report('portal', { 'stock-1': undefined }, 1);
  report('shop', { 'stock-1': 'timeout' }, 2);
  world.calls.nowMs -= 10_000;
  report('portal', { 'stock-1': undefined }, 1);
  for (const service of ['shop', 'stock']) {
    const { summary, cause } = await whyOf(world, service);
    expect(summary).toMatch(/10 of 10 calls from shop to stock\S* timed out/);
    expect([cause, /likely|network/.test(summary)]).toEqual([undefined, false]);
  }
  expect(verdictOf('stock').failing_calls?.instances).toEqual([]);
});

test('gRPC carries the problem', () => {
  report('shop', { 'billing-1': '503' });
  const codec = messageOf<object>('manifest.v1.GetOverviewResponse');
  expect(codec.deserialize(codec.serialize(readsOf(world).overview))).toMatchObject({
    problems: [
      { kind: 'failing_calls', verdict: { failing_calls: { failures: 10, callers: ['shop'], unreached: [] } } },
    ],
  });
});

test('one report raises no alarm', () => {
  report('shop', { 'billing-1': '503' }, 1);
  expect(problems()).toEqual([]);
});

test.each<[string, () => unknown]>([
  ['the reports stop', () => Object.assign(world.calls, { nowMs: world.calls.nowMs + 25_000 })],
  ['the instance leaves', () => world.stop('billing/billing-1', 'exit code 0')],
  ['the instance drains', () => world.drain('billing/billing-1')],
])('only a fact remains after %s', async (_, end) => {
  report('shop', { 'billing-1': 'timeout' });
  expect(problems()).toEqual(['billing failing_calls']);
  end();
  expect(problems()).toEqual([]);
  const { summary, facts } = await whyOf(world, 'billing');
  expect(summary).not.toContain('timed out');
  // The caller has reported 20 failures, so the fact must not read like their total.
  expect(facts.map(({ text }) => text)).toContain('10 or more calls from shop to billing-1 timed out.');
});

test('a lost instance ranks first, and does not hide the calls', async () => {
  report('shop', { 'billing-1': '503' });
  world.crash('billing/billing-2');
  expect(verdictOf('billing').state).toBe('degraded');
  expect((await whyOf(world, 'billing')).summary).toContain('got 503');
});

test.each(['shop', 'unregistered'])(
  'the caller %s needs attention if it reaches no instance of two services',
  async (caller) => {
    report(caller, { 'billing-1': 'connection', 'billing-2': 'connection', 'stock-1': 'connection' });
    expect(problems()).toEqual([`${caller} failing_calls`]);
    expect(serves(verdictOf(caller))).toBe(caller === 'shop');
    for (const service of [caller, 'billing', 'stock'])
      expect((await whyOf(world, service)).summary).toContain(
        `${caller}-1 at 10.0.0.7 reaches no instance of billing and stock`,
      );
  },
);

test.each([undefined, '503', 'timeout', 'certificate'] as const)(
  'a caller that gets a connection is not cut off (failure: %s)',
  (failure) => {
    report('shop', { 'billing-1': 'connection', 'billing-2': failure, 'stock-1': 'connection' });
    expect(problems().sort()).toEqual(['billing failing_calls', 'stock failing_calls']);
  },
);

test.each([
  ['10.0.0.8', ['billing', 'stock']],
  ['10.0.0.7', ['portal', 'shop']],
])('if a second caller at %s does not reach the same services, %s need attention', (address, blamed) => {
  const outcomes = { 'billing-1': 'connection', 'billing-2': 'connection', 'stock-1': 'connection' } as const;
  report('shop', outcomes);
  report('portal', outcomes, 2, address);
  expect(problems().sort()).toEqual(blamed.map((name) => `${name} failing_calls`));
});

test('why does not claim that there was no outage after all calls have failed', async () => {
  report('shop', { 'stock-1': '500' });
  world.calls.nowMs += 25_000;
  expect((await whyOf(world, 'stock')).summary).toMatch(/^stock is up: /);
});
