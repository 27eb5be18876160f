import { beforeEach, expect, test } from 'vitest';
import { drainWarningOf } from '../../../../src/cli/commands/instances/drain.ts';
import { renderServices } from '../../../../src/cli/commands/instances/services.ts';
import { renderOverview } from '../../../../src/cli/terminal/overview.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { verdictFor, verdictText } from '../../../../src/shared/model/verdict.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { readsOf } from './reporters.ts';
import { World } from './world.ts';

const production = { environment: 'production' } as const;
const db = { service: 'db', ...production } as const;
const front = { service: 'front', ...production } as const;

let world: World;
beforeEach(() => {
  world = new World();
});

const verdictOf = (service: string) => inOneGo(findingVerdict(world.records, service));
const said = (service: string) => [verdictText(verdictOf(service)), verdictOf(service).needs_attention];

test('reports a crash for an hour, or until another instance replaces the crashed one', () => {
  for (const id of ['a', 'b']) world.start(`mail/${id}`);
  world.wait(100);
  world.crash('mail/a');
  expect(said('mail')).toEqual(['partly down', true]);
  expect(verdictOf('mail').failure).toEqual({ kind: 'crash', instance: 'a', reason: 'exit code 7' });
  world.wait(1);
  world.start('mail/c');
  expect(said('mail')).toEqual(['up', false]);
  world.wait(100);
  for (const id of ['b', 'c']) world.crash(`mail/${id}`);
  world.wait(3_599);
  expect(said('mail')).toEqual(['down', true]);
  world.wait(2);
  expect(said('mail')).toEqual(['not running', false]);
});

test('reports a clean stop only if another service needs the stopped one', () => {
  for (const service of ['mail', 'db']) {
    world.start(service, production);
    world.stop(service, 'exit code 0');
  }
  expect([said('mail'), said('db')]).toEqual([
    ['not running', false],
    ['missing', true],
  ]);
});

test('names the environment that needs attention, and shows a dependent the verdict on its own environment', () => {
  // An instance with a port lets the overview skip a service that has only one environment.
  const withPort = { ...registration('db', 'a', production), interfaces: { REST: 'http://10.0.0.1:80' } };
  world.apply({ type: 'register', registration: withPort, validateDependencies: false });
  world.start('db/b', { environment: 'staging' });
  world.drain('db/b');
  expect(said('db')).toEqual(['draining in staging', true]);
  expect(readsOf(world).overview.problems).toMatchObject([{ service: 'db', verdict: verdictOf('db') }]);
  expect(verdictText(verdictFor(verdictOf('web'), verdictOf('db')))).toBe('up');
  world.crash('db/a');
  expect(verdictText(verdictFor(verdictOf('web'), verdictOf('db')))).toBe('down in production');
});

test('reports an environment that has only warnings, although all instances of its service are up', () => {
  world.start('api/a', { ...production, host: 'h1', hasCheck: true });
  world.start('api/b', { environment: 'staging', host: 'h2', hasCheck: true });
  world.report('api/a', 'passing');
  world.report('api/b', 'warning');
  expect(said('api')).toEqual(['partly served in staging', true]);
  expect(readsOf(world).overview.problems.map(({ service }) => service)).toContain('api');
});

test('gives production one verdict on its instances with and without the label', async () => {
  const withPort = { ...registration('mail', 'a-old'), interfaces: { REST: 'http://10.0.0.1:80' } };
  world.apply({ type: 'register', registration: withPort, validateDependencies: false });
  world.start('mail/new', production);
  expect(verdictOf('mail')).toEqual({ ...production, state: 'up', needs_attention: false, serving: 2, failed: 0 });
  world.drain('mail/new');
  expect(said('mail')).toEqual(['up', false]);
  expect(drainWarningOf('mail', verdictOf('mail'))).toBeNull();
  world.drain('mail/a-old');
  expect(said('mail')).toEqual(['draining', true]);
  expect(drainWarningOf('mail', verdictOf('mail'))).toContain('no other instance of mail is up');
  for (const id of ['a-old', 'new']) world.drain(`mail/${id}`, false);
  world.wait(900);
  world.lapse('mail/new');
  expect((await world.why('mail')).summary).toMatch(/^mail has been partly down .* 1 of 2 instances is serving/);
  expect(readsOf(world).overview.problems.find(({ service }) => service === 'mail')).toMatchObject({
    instances: 2,
    environments: [{ ...production, instances: 2, instances_up: 1 }],
  });
});

test('follows a dependency in a peer region', () => {
  world.put('us', db, 'us-a', { status: 'up' });
  expect(said('db')).toEqual(['up in the region us', false]);
  world.put('us', db, 'us-a', { status: 'unhealthy' });
  expect(said('db')).toEqual(['down in the region us', true]);
  world.put('us', db, 'us-a', { status: 'up' });
  world.silence('us');
  expect(said('db')).toEqual(['unknown in the region us', true]);
  world.put('us', db, 'us-a', { status: 'up' });
  world.start('db', production);
  world.crash('db');
  expect(said('db')).toEqual(['failed over to the region us', true]);
});

test('does not let a peer region stand in for another environment', () => {
  world.put('us', { ...db, environment: 'staging' }, 'us-a', { status: 'up' });
  expect(said('db')).toEqual(['missing', true]);
});

test('excuses a pod that starts for ten minutes, and a pod that terminates', () => {
  for (const id of ['k8s-a', 'k8s-b']) world.put('k8s', front, id, { status: 'up' });
  world.put('k8s', front, 'k8s-b', { status: 'unhealthy', draining: true });
  world.put('k8s', front, 'k8s-c', { status: 'unhealthy' });
  expect(said('front')).toEqual(['up', false]);
  world.change('k8s', { removals: [{ name: 'front', id: 'k8s-b' }] });
  world.wait(599);
  expect(said('front')).toEqual(['up', false]);
  world.wait(2);
  expect(verdictOf('front')).toMatchObject({ state: 'degraded', failed: 1, failure: { instance: 'k8s-c' } });
});

test('counts a presumed instance as serving, calls it unknown, and raises no alarm until its heartbeat is overdue', () => {
  const status = () => renderOverview(readsOf(world).overview, false).split('\n')[0];
  const upColumn = () => renderServices(readsOf(world).catalog(), false, false).split('\n')[1]?.split(/ {2,}/)[2];
  for (const id of ['a', 'b']) world.start(`db/${id}`, production);
  world.newTerm(true);
  expect(verdictOf('db')).toMatchObject({ state: 'presumed', serving: 2, presumed: 2 });
  expect(said('db')).toEqual(['unknown since the registry restarted (keeps its traffic)', false]);
  expect([status(), upColumn()]).toEqual([
    '0 of 3 instances up, 3 are unknown since the registry restarted, and keep their traffic, no service needs attention',
    '0',
  ]);
  world.beat('db/a');
  expect(said('db')).toEqual(['up (1 of 2 unknown since the registry restarted)', false]);
  expect([status(), upColumn()]).toEqual([expect.stringMatching(/^1 of 3 instances up, 2 are unknown since/), '1']);
  world.lapse('db/b');
  expect(said('db')).toEqual(['partly down', true]);
});

test('does not call a service up in a region whose copies are only presumed', () => {
  world.put('us', { service: 'mail', environment: 'production' }, 'us-a', {});
  expect(said('mail')).toEqual(['up in the region us', false]);
  world.newTerm(true);
  expect(said('mail')).toEqual(['unknown in the region us since a registry restarted (keeps its traffic)', false]);
});

test('notices each change of a service whose counts it has cached', () => {
  for (let id = 0; id < 10; id++) world.start(`mail/i${id}`);
  const serving = [verdictOf('mail').serving];
  for (const change of [
    () => world.drain('mail/i0'),
    () => world.stop('mail/i1'),
    () => world.newTerm(true),
    () => world.lapse('mail/i2'),
  ]) {
    change();
    serving.push(verdictOf('mail').serving);
  }
  expect(serving).toEqual([10, 9, 8, 8, 7]);
});

test('needs attention below the greatest minimum of an environment, even if nothing has failed', () => {
  const problems = () => readsOf(world).overview.problems.filter(({ service }) => service === 'mail');
  world.start('mail/a', { ...production, min_up: 1 });
  world.start('mail/b', { ...production, min_up: '2' });
  expect(verdictOf('mail')).toMatchObject({ state: 'up', serving: 2, min_up: 2 });
  world.newTerm(true);
  expect(verdictOf('mail')).toMatchObject({ state: 'presumed', needs_attention: false });
  world.confirmPresumed();
  world.stop('mail/a', 'exit code 0');
  expect(said('mail')).toEqual(['below its minimum', true]);
  expect(problems()).toMatchObject([{ kind: 'below_minimum', verdict: { serving: 1, min_up: 2 } }]);
  world.start('mail/c', { environment: 'staging', min_up: 'many' });
  expect(said('mail')).toEqual(['below its minimum in production', true]);
  expect(verdictOf('mail').others).toEqual([expect.not.objectContaining({ min_up: expect.anything() })]);
  world.start('mail/b', { ...production, version: '2.0.0' });
  expect([said('mail'), problems()]).toEqual([['up', false], []]);
});
