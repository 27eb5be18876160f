import { beforeEach, describe, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { CalledWorld } from './called-world.ts';
import { readsOf, whyOf } from './reporters.ts';
import { World } from './world.ts';

let world: World;
beforeEach(() => {
  world = new World();
});

const status = (environment?: string) => renderOverview(readsOf(world).overviewIn(environment), false);

function failInBothEnvironments(): void {
  world.start('db', { manifest_shared: true });
  for (const environment of ['production', 'staging'] as const)
    world.start(`api/${environment}`, { environment, dependencies: ['db'] });
  world.wait(60);
  for (const instance of ['db', 'api/production', 'api/staging']) world.crash(instance);
}

test('a fact that two environments share stands once, and in the report on each of them', async () => {
  failInBothEnvironments();
  const lineOf = (text: string) => text.split('\n').find((line) => /^api.*: /.test(line)) ?? '';
  const texts = [lineOf(status()), lineOf(status('production')), lineOf(status('staging'))];
  for (const text of [...texts, (await whyOf(world, 'api')).summary])
    expect(text.split('Its dependency db is down'), text).toHaveLength(2);
});

test('a count names its environment if the service has several in the same state', async () => {
  failInBothEnvironments();
  expect(status()).toContain('api in production: its only instance');
  expect((await whyOf(world, 'api')).summary).toMatch(/^api has been down in production since/);
});

test('the instances with further warnings are named', async () => {
  for (let n = 1; n <= 7; n++) {
    world.start(`disk/d${n}`, { hasCheck: true });
    world.report(`disk/d${n}`, 'warning', `8${n} % full`);
  }
  expect((await whyOf(world, 'disk')).summary).toContain('"85 % full". Instances d6 and d7 have a warning.');
});

describe('the count after additional instances', () => {
  const countsOf = async () => {
    const { serving, served_before, vacancies = [] } = (await whyOf(world, 'ingest')).verdict ?? {};
    return { serving, served_before, lacking: vacancies.reduce((sum, { count }) => sum + count, 0) };
  };
  const startChecked = (id: string) => {
    world.start(id, { hasCheck: true });
    world.report(id, 'passing');
  };
  const ids = ['ingest/i1', 'ingest/i2', 'ingest/i3', 'ingest/i4', 'ingest/i5'];

  beforeEach(() => {
    world.start('ingest/i1');
    for (const id of ids.slice(1, 3)) startChecked(id);
    world.wait(700);
  });

  test.each([5, 4])('includes all five instances of a scale-out when %i of them fail', async (failed) => {
    for (const id of ids.slice(3)) startChecked(id);
    world.wait(20);
    world.lapse('ingest/i1');
    for (const id of ids.slice(1, failed)) world.report(id, 'critical', 'HTTP 500');
    expect(await countsOf()).toEqual({ serving: 5 - failed, served_before: 5, lacking: failed });
  });

  test('shows no loss when a machine is reclaimed after its replacement has come', async () => {
    startChecked('ingest/i4');
    world.wait(20);
    world.lapse('ingest/i1');
    expect(await countsOf()).toEqual({ serving: 3, served_before: undefined, lacking: 0 });
  });

  test('omits a killed process that has a successor, when another instance fails', async () => {
    world.wait(5, 'ingest/i1');
    startChecked('ingest/i4');
    world.wait(20, 'ingest/i1');
    world.lapse('ingest/i1');
    world.report('ingest/i2', 'critical', 'HTTP 500');
    expect(await countsOf()).toEqual({ serving: 2, served_before: 3, lacking: 1 });
  });
});

describe('with failing calls', () => {
  let called: CalledWorld;
  const failing = { failure: '500' } as const;
  beforeEach(() => {
    called = new CalledWorld();
    world = called;
    for (const id of ['db', 'api/api-1', 'api/api-2'])
      world.start(id, id === 'db' ? {} : { dependencies: ['warehouse'] });
    world.start('warehouse');
    world.start('shop/shop-1', { dependencies: ['api'] });
    world.wait(60);
  });

  test('a release beside a failing instance that does not run it has the versions of both', async () => {
    world.start('api/api-canary', { version: '1.1.0' });
    expect((await whyOf(world, 'api')).summary).not.toContain('The failing');
    called.call({ shop: { 'api-1': {}, 'api-2': failing, 'api-canary': {} } });
    const versions = 'The failing instance api-2 has 1.0.0, and the others have 1.0.0 and 1.1.0.';
    expect((await whyOf(world, 'api')).summary).toContain(versions);
    expect(status()).toContain(versions);
  });

  test('a crashed dependency comes before the service whose calls fail, whatever the alphabet says', () => {
    world.crash('warehouse');
    called.call({ shop: { 'api-1': failing, 'api-2': failing } });
    expect(readsOf(world).overview.problems.map(({ service }) => service)).toEqual(['warehouse', 'api']);
  });

  test.each(['is up', 'has a problem too'])('status states them once, if the caller %s', (state) => {
    world.start('shop/shop-2');
    world.wait(700);
    if (state !== 'is up') world.crash('shop/shop-2');
    called.call({ shop: { 'api-1': failing, 'api-2': failing } });
    expect(status().match(/from shop\S* to/g), status()).toHaveLength(1);
    expect(status()).not.toContain('2 instances are serving');
  });
});

test('a note states the failures before the instances that serve', () => {
  for (const id of ['db/d1', 'db/d2']) world.start(id);
  world.wait(700);
  world.start('db/d3', { hasCheck: true });
  world.wait(20);
  world.report('db/d3', 'critical', 'HTTP 500');
  expect(status()).toMatch(/^db: The \w+ check of instance d3 .* 2 instances are serving\.$/m);
});
