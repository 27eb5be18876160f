import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { type CommandSurroundings, run } from '../../command-line.ts';
import { ScriptedMember } from '../../scripted-member.ts';

const preview = 'pr-12-on-staging';
const interfaces = { SQL: 'db.example:5432' };

/** Starts a registry with a permanent instance for each entry `NAME/ID`. */
async function registryWith(instances: Readonly<Record<string, Environment>>) {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  onTestFinished(() => {
    client.close();
    return registry.close();
  });
  for (const [key, environment] of Object.entries(instances)) {
    const [name = '', id = ''] = key.split('/');
    await client.register({ name, id, version: '1.0.0', interfaces, permanent: true, metadata: { environment } });
  }
  return {
    client,
    command: (line: string, more?: CommandSurroundings) => run([...line.split(' '), '--url', registry.url], more),
    listed: async () =>
      (await client.list({ include_environment: '*' })).flatMap(({ name, id }) =>
        name === 'manifest' ? [] : `${name}/${id}`,
      ),
  };
}

test('get and list show the environments of a service that runs in several', async () => {
  const { command } = await registryWith({ 'db/p': 'production', 'db/s': 'staging', 'web/p': 'production' });
  for (const line of ['get db', 'list db'])
    expect((await command(line)).out).toMatch(/ENVIRONMENT .*\ndb +p .* production .*\ndb +s .* staging .*\n$/);
  expect((await command('get web')).out).not.toContain('ENVIRONMENT');
});

test('list and watch show the further environments, and get and wait only if they name one', async () => {
  const { command } = await registryWith({ 'db/s': 'staging', 'db/pr': preview, 'web/qa': 'staging-qa' });
  expect((await command('list db')).out).toMatch(
    /ENVIRONMENT .*\ndb +pr .* pr-12-on-staging .*\ndb +s .* staging .*\n$/,
  );
  expect((await command('list db --environment staging')).out).not.toContain('ENVIRONMENT');
  expect((await command('list db web --include-environment staging-qa -o name')).out).toBe('db/s\nweb/qa\n');
  const signals = new EventEmitter();
  const onWrite = (out: string) => out.includes('synced') && signals.emit('SIGINT', 'SIGINT');
  expect((await command('watch web --initial', { signals, onWrite })).out).toContain('web/qa');

  expect((await command('get db -o name')).out).toBe('db/s\n');
  expect((await command(`get db --environment ${preview} -o name`)).out).toBe('db/pr\n');
  expect((await command('get web')).err).toContain('add --environment staging-qa');
  expect((await command('wait web --environment staging-qa')).code).toBe(0);
  expect((await command('wait web --timeout 1ms')).code).toBe(6);
});

test('drain finds an instance in a further environment, and keeps its minimum', async () => {
  const { client, command } = await registryWith({ 'db/s': 'staging', 'db/qa': 'staging-qa' });
  expect((await command('drain db qa --min-up 1')).err).toContain('too_few_instances');
  expect((await command('drain db qa')).err).toContain('no other instance of db is up in staging-qa');
  expect(await client.getInstances('db', { environment: 'staging-qa' })).toMatchObject([{ draining: true }]);
});

const fileIn = (environment: string, ...addresses: readonly string[]) => ({
  input: JSON.stringify(addresses.map((SQL) => ({ name: 'db', interfaces: { SQL }, metadata: { environment } }))),
});

test('apply gives each further environment its own default ids', async () => {
  const { command, listed } = await registryWith({});
  const addresses = ['a.example:1', 'b.example:1'];
  await command('apply -', fileIn('staging', ...addresses));
  expect(await command('apply -', fileIn('PR-12-on-staging', ...addresses))).toMatchObject({ code: 0, err: '' });
  expect(await listed()).toEqual(['db/db', 'db/db-2', `db/db-${preview}`, `db/db-${preview}-2`]);
  expect((await command('apply -', fileIn(preview, ...addresses))).out).toMatch(/^unchanged .*\nunchanged .*\n$/);
  expect((await command('apply -', fileIn(preview, 'b.example:1'))).err).toContain(`belongs to db/db-${preview}-2`);
  const { err } = await command('apply -', fileIn('staging-qa', 'a.example:1'));
  expect(err).toContain('db/db has the same address, and stays in staging.');
});

test('deregister --all removes one further environment, and leaves its base', async () => {
  const { command, listed } = await registryWith({
    'db/qa': 'staging-qa',
    'db/ann': 'ann-on-staging-qa',
    'web/ann': 'ann-on-staging-qa',
    'web/s': 'staging',
  });
  const line = 'deregister --environment ann-on-staging-qa --all';
  expect(await command(line)).toEqual({ code: 0, out: 'deregistered db/ann\nderegistered web/ann\n', err: '' });
  expect(await listed()).toEqual(['db/qa', 'web/s']);
  expect(await command(`${line} -o json`)).toMatchObject({ code: 0, out: '[]\n' });
});

test('deregister --all continues after an instance that it may not remove', async () => {
  const { client, command, listed } = await registryWith({ 'web/pr': preview });
  const { lease_id } = await client.calls.sources.open({
    name: 'k8s',
    kind: 'kubernetes',
    holder_id: '0123456789abcdef',
  });
  const put = [{ name: 'db', id: 'k8s-pod', version: '1.0.0', interfaces, metadata: { environment: preview } }];
  expect((await client.calls.sources.change({ name: 'k8s', lease_id, put, in_sync: true })).refused).toEqual([]);
  const { code, err } = await command(`deregister --environment ${preview} --all`);
  expect([code > 0, err]).toEqual([true, expect.stringMatching(/^error: db\/k8s-pod: .*kept 1 of 2 instances/s)]);
  expect(await listed()).toEqual(['db/k8s-pod']);
});

test.each([
  ['--all', '--all needs --environment'],
  ['--all --environment staging', 'never staging'],
  ['--all --environment PROD', 'never production'],
  ['--all --environment qa', 'You may mean "staging-qa"'],
  ['db --all --environment staging-qa', 'omit NAME'],
  ['db a --environment staging-qa', '--environment needs --all'],
  ['--reason none', "missing required argument 'NAME'"],
])('deregister %s is refused before it connects', async (words, message) => {
  const member = await ScriptedMember.start(() => ({ body: [] }));
  onTestFinished(() => member.stop());
  const { code, err } = await run(['deregister', ...words.split(' '), '--url', member.url]);
  expect([code, err, member.requests]).toEqual([2, expect.stringContaining(message), []]);
});

test('the history and the catalog of production include the instances without an environment', async () => {
  const { client } = await registryWith({ 'db/a': 'staging' });
  await client.register({ name: 'db', id: 'plain', version: '1.0.0', interfaces, permanent: true });
  const query = { services: ['db'], environment: 'production' };
  expect((await client.history(query)).changes).toMatchObject([{ record: { id: 'plain' } }]);
  expect(await client.catalog(query)).toMatchObject([{ instances: 1 }]);
});
