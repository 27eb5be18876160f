/** What the commands do with `MANIFEST_ENVIRONMENT` outside production. */

import { existsSync } from 'node:fs';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { directoryWith } from '../../../agent/config/directories.ts';
import { type MemberApis, startMemberApis } from '../../../server/api/access/member-apis.ts';
import { ask, hosting, succeed } from '../../../server/api/access/nodes/hosts.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember } from '../../scripted-member.ts';

const preview = 'pr-12-on-staging';
let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({}, 'write');
  return () => apis.stop();
});

function commandIn(variable: string | undefined, line: string) {
  // `run` restores the variable.
  vi.stubEnv('MANIFEST_ENVIRONMENT', variable);
  const [command = '', ...rest] = line.split(' ');
  return run([command, '--url', apis.url, ...rest]);
}

const entry = (name: string, id: string, environment?: string, TCP = '10.0.0.7:80') => ({
  name,
  id,
  version: '1.0.0',
  interfaces: { TCP },
  metadata: environment ? { environment } : {},
});
const add = (...parts: Parameters<typeof entry>) => apis.registry.register({ ...entry(...parts), permanent: true });
const listed = async (name: string) => (await apis.registry.getInstances(name, { include_environment: '*' })).value;
const environmentsOf = async (name: string) => (await listed(name)).map(({ metadata }) => metadata.environment);
const fileWith = (content: object) => `${directoryWith({ 'services.json': content })}/services.json`;
const flags = '--version 1.0.0 --interface TCP=10.0.0.8:80';

test.each([
  ['stage', 'staging'],
  ['staging-qa', 'staging-qa'],
  ['production', undefined],
])('register with the variable %s gives the environment %s', async (variable, environment) => {
  expect((await commandIn(variable, `register in-${variable} ${flags}`)).code).toBe(0);
  expect(await environmentsOf(`in-${variable}`)).toEqual([environment]);
});

test.each(['candidate', 'permanent'])('register --%s in staging must name the environment', async (kind) => {
  const line = `register ${kind} ${flags} --${kind}`;
  const { code, err } = await commandIn('staging', line);
  expect([code, await listed(kind)]).toEqual([2, []]);
  expect(err).toContain('Set --environment to staging');
  await commandIn('staging', `${line} --environment production`);
  expect(await environmentsOf(kind)).toEqual(['production']);
});

test.each([
  ['own', [entry('applied', 'a', 'staging'), entry('applied', 'b')], 'Set metadata.environment to staging'],
  [
    "Consul's",
    {
      services: [
        { name: 'applied', id: 'a', meta: { environment: 'staging' } },
        { name: 'applied', id: 'b' },
      ],
    },
    'Set manifest_environment in the meta',
  ],
])('apply in staging writes nothing of its %s file if an entry has no environment', async (_, content, fix) => {
  const { code, err } = await commandIn('staging', `apply ${fileWith(content)}`);
  expect([code, await listed('applied')]).toEqual([2, []]);
  expect(err).toContain(fix);
});

test('import refuses a service without an environment in staging, and gives it a preview', async () => {
  const instance = (ID: string, Meta: object | null) => ({
    Node: { Node: 'n1', Address: '10.0.0.7' },
    Service: { ID, Service: 'imported', Port: 80, Meta },
    Checks: [],
  });
  const responses: Record<string, unknown> = {
    '/v1/catalog/services': { imported: [] },
    '/v1/health/service/imported': [instance('a', { environment: 'staging' }), instance('b', null)],
  };
  const consul = await ScriptedMember.start(({ url }) => ({ body: responses[url.pathname] ?? [] }));
  onTestFinished(() => consul.stop());
  const line = `import consul ${consul.url} --no-keys`;
  const { code, err } = await commandIn('staging', line);
  expect([code, await listed('imported')]).toEqual([2, []]);
  expect(err).toContain('b has no environment in Consul');
  expect(await commandIn(preview, line)).toMatchObject({ code: 0 });
  expect((await environmentsOf('imported')).sort()).toEqual([preview, 'staging']);
});

test("no way to register in staging takes the id of production's instance", async () => {
  await add('taken', 'a', 'production');
  const before = await listed('taken');
  const file = fileWith([entry('beside-taken', 'a', 'staging'), entry('taken', 'a', 'staging', '10.0.0.8:80')]);
  const started = `${directoryWith({})}/started`;
  const register = `register taken --id a ${flags}`;
  for (const line of [register, `${register} --keep-alive -- touch ${started}`, `apply ${file}`]) {
    const { code, err } = await commandIn('staging', line);
    expect([code, err.includes('Give your instance another id')], err).toEqual([2, true]);
  }
  expect([await listed('taken'), await listed('beside-taken'), existsSync(started)]).toEqual([before, [], false]);
});

test("a native registration in staging does not take the id of a host agent's service", async () => {
  await succeed(apis.url, undefined, hosting('owner'));
  await succeed(apis.url, undefined, hosting('owner', { Name: 'hosted', Port: 80 }));
  const id = (await listed('hosted'))[0]?.id ?? '';
  expect((await ask(apis.url, undefined, ['POST', '/services', entry('hosted', id, 'staging')])).status).toBe(400);
  await succeed(apis.url, undefined, hosting('owner', { Name: 'hosted', Port: 81, Meta: { environment: 'staging' } }));
  expect(await environmentsOf('hosted')).toEqual(['staging']);
});

const changes = ['update ID --version 2.0.0', 'drain ID', 'drain ID --undo', 'drain ID --weight 5', 'deregister ID'];

test.each([
  ['staging', 'production'],
  ['staging', undefined],
  ['staging', preview],
  [preview, 'staging'],
  ['stagign', 'production'],
])('with the variable %s, no command changes an instance in %s', async (variable, environment) => {
  const id = `${variable}-${environment}`;
  await add('foreign', id, environment);
  const before = await listed('foreign');
  for (const line of [...changes, 'drain ID -- true']) {
    const { code, err } = await commandIn(variable, line.replace('ID', `foreign/${id}`));
    expect([code, err.includes('MANIFEST_ENVIRONMENT')], line).toEqual([2, true]);
  }
  expect(await listed('foreign')).toEqual(before);
});

test.each([
  ['staging', 'staging'],
  [preview, preview],
  ['production', 'staging'],
  ['', 'staging'],
])('with the variable %j, each command changes an instance in %s', async (variable, environment) => {
  await add('own', 'a', environment);
  for (const line of changes) expect((await commandIn(variable, line.replace('ID', 'own/a'))).code, line).toBe(0);
  expect(await listed('own')).toEqual([]);
});

test("staging cannot end the drain of production's instance while that is not listed", async () => {
  await add('away', 'a', 'production');
  await commandIn(undefined, 'drain away/a');
  await apis.registry.deregister({ name: 'away', id: 'a' });
  expect((await commandIn('staging', 'drain away/a --undo')).err).toContain('away/a is in production');
});

test("the drain of production's last instance does not claim that callers move to staging", async () => {
  await add('last', 'live', 'production');
  await add('last', 'test', 'staging');
  const { err } = await commandIn(undefined, 'drain last/live');
  expect(err).toContain('warning: no other instance of last is up in production, so clients still use this one\n');
});

test('drain --node refuses a node with an instance of another environment, but not one with a preview', async () => {
  const host = (Name: string, manifest_environment: string) =>
    succeed(apis.url, undefined, hosting('mixed', { Name, Port: 80, Meta: { manifest_environment } }));
  await succeed(apis.url, undefined, hosting('mixed'));
  await host('on-node', 'staging');
  await host('of-preview', preview);
  expect((await commandIn(preview, 'drain --node mixed')).err).toContain('on mixed is in staging');
  for (const line of ['drain --node mixed', 'drain --node mixed --undo'])
    expect(await commandIn('staging', line)).toMatchObject({ code: 0 });
  await host('live', 'production');
  expect((await commandIn('staging', 'drain --node mixed')).err).toContain('on mixed is in production');
  expect((await listed('live'))[0]?.draining).toBeFalsy();
});

test('deregister --all removes only the environment of the variable', async () => {
  await add('cleaned', 'a', 'staging-eu');
  const line = 'deregister --all --environment staging-eu';
  expect([(await commandIn(preview, line)).code, await environmentsOf('cleaned')]).toEqual([2, ['staging-eu']]);
  expect([(await commandIn('staging-eu', line)).code, await environmentsOf('cleaned')]).toEqual([0, []]);
});

test('deregister --all releases the names that a preview keeps, also on a service without any instance', async () => {
  const environment = 'pr-7-on-staging';
  const names = ['with-base', 'without-base'];
  await add('with-base', 'base', 'staging');
  for (const name of names)
    await commandIn(environment, `register ${name} --id own --version 1.0.0 --interface CLI=own --keep-alive -- false`);
  const waitFor = (name: string, timeout: string) => commandIn(environment, `wait ${name} --timeout ${timeout}`);
  const { code, err } = await waitFor('with-base', '0.1s');
  expect([code, err.includes(`${environment} has it too or keeps its name`)], err).toEqual([6, true]);
  expect(await commandIn(environment, `deregister --all --environment ${environment}`)).toMatchObject({ code: 0 });
  await add('without-base', 'base', 'staging');
  for (const name of names) expect((await waitFor(name, '5s')).code, name).toBe(0);
});

test('wait in staging does not count production, and says how to share it', async () => {
  await add('mail', 'a', 'production');
  const { code, err } = await commandIn('staging', 'wait mail --timeout 0.1s');
  expect([code, err.includes('manifest_shared')], err).toEqual([6, true]);
  expect((await commandIn('staging', 'wait mail --environment production')).code).toBe(0);
  await apis.registry.update({ name: 'mail', id: 'a', metadata: { manifest_shared: true } });
  expect((await commandIn('staging', 'wait mail')).code).toBe(0);
});

test('apply ignores the fields of a record that say who reaches its instance', async () => {
  await add('copied', 'a', 'staging');
  const [record] = await listed('copied');
  const file = fileWith({ ...record, claims: ['production', 'staging'], shared_with: 'all', caller: 'staging' });
  expect(await commandIn(undefined, `apply ${file}`)).toEqual({ code: 0, out: 'unchanged copied/a\n', err: '' });
});
