import { beforeEach, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { readsOf, whyOf } from './reporters.ts';
import { World } from './world.ts';

let world: World;
beforeEach(() => {
  world = new World();
});

const status = (environment?: string) => renderOverview(readsOf(world).overview, false, environment);

function failInBothEnvironments(): void {
  world.start('db');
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
