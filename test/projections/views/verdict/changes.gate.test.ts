import { beforeEach, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { renderTree } from '../../../../src/cli/terminal/graph-views.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { callTool, readsOf } from './reporters.ts';
import { World } from './world.ts';

let world: World;
beforeEach(() => {
  world = new World();
  launch('abcd', 'passing');
  world.wait(900);
});

const verdictOf = (service = 'shop') => inOneGo(findingVerdict(world.records, service));

/** Starts an instance of `shop` for each letter, whose check then has this result. */
function launch(ids: string, result: 'passing' | 'critical', version = '1.0.0'): void {
  for (const id of ids) {
    world.start(`shop/${id}`, { hasCheck: true, host: `host-${id}`, version });
    world.report(`shop/${id}`, result);
  }
  world.wait(20);
}

function each(ids: string, action: 'stop' | 'crash' | 'drain'): void {
  for (const id of ids) world[action](`shop/${id}`);
  world.wait(1);
}

test.each(['efg', 'hij'])('a bad release that %s replace by another bad release stays partly down', async (ids) => {
  each('abc', 'stop');
  launch('efg', 'critical', '2.0.0');
  world.wait(400);
  each('efg', 'stop');
  launch(ids, 'critical', '2.0.1');
  expect(verdictOf()).toMatchObject({ state: 'degraded', serving: 1, served_before: 4 });
  expect((await world.why('shop', { at: world.now })).cause).toBe('release');
});

test('a slow drain belongs to the release that follows it', () => {
  each('abc', 'drain');
  world.wait(400);
  each('abc', 'stop');
  launch('efg', 'critical', '2.0.0');
  expect(verdictOf()).toMatchObject({ state: 'degraded', serving: 1, served_before: 4 });
});

test('replacements that crashed at their start are missed until as many serve as before', async () => {
  each('abc', 'stop');
  launch('efg', 'critical', '2.0.0');
  each('efg', 'crash');
  each('d', 'stop');
  launch('d', 'passing');
  expect(verdictOf()).toMatchObject({ state: 'degraded', serving: 1, failed: 3 });
  expect((await world.why('shop')).summary).toMatch(/^shop has been partly down/);
  launch('ab', 'passing');
  expect(verdictOf()).toMatchObject({ state: 'degraded', serving: 3, failed: 1 });
  launch('c', 'passing');
  each('ab', 'stop');
  expect(verdictOf()).toMatchObject({ state: 'up', failed: 0 });
});

test('a successful run of a job ends the failure of an earlier run', () => {
  const states = [0, 1, 0, 0, 1].map((code, run) => {
    world.start(`cron/run-${run}`);
    world.wait(3);
    world.stop(`cron/run-${run}`, `exit code ${code}`);
    world.wait(5);
    return verdictOf('cron').state;
  });
  expect(states).toEqual(['stopped', 'down', 'stopped', 'stopped', 'down']);
});

test.each([
  ['1.0.0', 10],
  ['2.0.0', 2_000],
])('drained instances may stop after their successors of version %s have served for %i s', async (version, seconds) => {
  launch('efg', 'passing', version);
  world.wait(seconds);
  each('abcd', 'drain');
  for (const id of 'abc') world.report(`shop/${id}`, 'critical');
  expect(verdictOf().state).toBe('up');
  expect((await world.why('shop')).cause).toBeUndefined();
  each('abc', 'stop');
  expect((await world.why('shop')).cause).toBeUndefined();
});

test.each([
  ['ef', '1.0.0', 'degraded'],
  ['ef', '2.0.0', 'degraded'],
  ['ab', '1.0.0', 'degraded'],
  ['efg', '1.0.0', 'degraded'],
])('if three of four instances stop, and %s start with version %s, the service is %s', (ids, version, state) => {
  each('abc', 'stop');
  launch(ids, 'critical', version);
  expect(verdictOf().state).toBe(state);
});

test('the crash of an extra canary is no outage, even if the service is scaled in afterwards', async () => {
  launch('e', 'critical', '2.0.0');
  each('e', 'crash');
  each('d', 'stop');
  expect(verdictOf()).toMatchObject({ state: 'up', serving: 3, failed: 0, spare_failure: { instance: 'e' } });
  expect((await world.why('shop')).summary).toMatch(/^shop is up(?!.*down).*e crashed/);
});

test('a partial outage dates from its first failure', async () => {
  const began_at = world.now;
  world.report('shop/a', 'critical');
  world.wait(100);
  each('bc', 'crash');
  expect(await world.why('shop')).toMatchObject({ began_at, summary: expect.stringContaining('exit code 7') });
});

test('an instance without a version is no release', async () => {
  launch('e', 'passing', '0.0.0');
  world.stop('shop/a');
  world.report('shop/e', 'critical');
  expect((await world.why('shop')).cause).toBe('check');
});

test('status counts the instances of the environment that it names', () => {
  world.start('shop/e', { environment: 'staging' });
  world.lapse('shop/e');
  expect(renderOverview(readsOf(world).overview, false)).toMatch(/down in staging.* 0 of 1 /);
});

/** Registers a node, or a service on that node, and returns the name of the instance. */
function host(name: string, service: Record<string, unknown> | null = null): string {
  const node = { name, address: '10.0.0.1', meta: {}, version: '0.3.0' };
  const { body, own } = toHostedRegistration({ node, service, checks: [], maintenance: null });
  const record = { ...registration(body.name, body.id, body.metadata), ...own };
  world.apply({ type: 'register', registration: record, validateDependencies: false });
  return `${body.name}/${body.id}`;
}

test('a note on a minimum names the node of an instance that only a tombstone remembers', async () => {
  for (const node of ['h1', 'H2']) host(node);
  world.start('api/a', { min_up: 1 });
  const [name = '', id = ''] = host('H2', { Name: 'api', Port: 80 }).split('/');
  world.apply({ type: 'set-maintenance', name, id, draining: true, restart: true });
  world.stop(`${name}/${id}`);
  world.history.reset(world.state.position);
  expect((await world.why('api')).summary).toContain('until api on H2 returns');
});

test('the graph and the tools for agents show a failed node', async () => {
  host('h1');
  world.lapse(host('h2'));
  const reads = readsOf(world);
  expect(renderTree(reads.graph, null, 'dependencies', false)).toContain('manifest-agent 1 node down');
  const { services } = await callTool(reads, 'list_services', {});
  expect(services).toContainEqual({ service: 'manifest-agent', status: 'up', verdict: '1 node down' });
});

test.each([
  ['replaces the crashed instance at its address', 'host-a', ['mail/a'], 0, 'up'],
  ['replaces an instance whose crash is reported much later', 'host-a', ['mail/a'], 20, 'up'],
  ['replaces an instance at another address', 'host-c', ['mail/a'], 1, 'up'],
  ['replaces no instance that has served beside it for ten minutes', 'host-a', [], 600, 'degraded'],
])('a start before the report of a crash %s', async (_title, host, silent, seconds, state) => {
  for (const id of 'ab') world.start(`mail/${id}`, { host: `host-${id}` });
  world.wait(900);
  world.wait(2, 'mail/a');
  world.start('mail/new', { host });
  world.wait(seconds, ...silent);
  world.crash('mail/a');
  world.wait(20);
  expect(verdictOf('mail')).toMatchObject({ state, serving: 2, failed: state === 'up' ? 0 : 1 });
  const { summary } = await world.why('mail', { at: world.now });
  expect(summary.includes('partly down'), summary).toBe(state !== 'up');
});

test('a probed successor can be ready before the report of the crash', () => {
  world.start('shop/new', { hasCheck: true, host: 'host-a' });
  world.report('shop/new', 'passing');
  world.wait(1);
  each('a', 'crash');
  expect(verdictOf()).toMatchObject({ state: 'up', serving: 4, failed: 0 });
});

test('instances that start together at one address do not replace each other', () => {
  for (const id of 'ab') {
    world.start(`mail/${id}`, { host: 'balancer' });
    world.wait(1, 'mail/a');
  }
  world.wait(3, 'mail/a');
  world.crash('mail/a');
  expect(verdictOf('mail')).toMatchObject({ state: 'degraded', failed: 1 });
});
