/** What a user has read with hidden secrets, and sends back, never replaces the stored secrets. */

import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import type { ListingView } from '../../../src/shared/model/consul/compat-service.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startMember, storedAt } from '../../server/api/dns/dns-member.ts';
import { run } from '../command-line.ts';

const interfaces = { REST: 'http://10.0.0.1:80/?v=2', SQL: 'postgres://app:hush@10.0.0.1:5432/shop' };
const target = 'http://10.0.0.1/up?full=1&token=hush';
const key = { name: 'db', id: 'db' };
const entry = { ...key, version: '1.0.0', interfaces, checks: [{ type: 'http' as const, target }] };

/** No read returns the stored form, but a view gets it. */
const storedSecrets: ListingView<readonly unknown[]> = {
  key: 'stored secrets',
  *make(instances) {
    yield;
    return instances.flatMap(({ registration }) => [registration.interfaces.SQL, registration.checks?.[0]?.target]);
  },
  bytesOf: () => 0,
};

async function start() {
  const probed: string[] = [];
  const running = await startMember(async (check) => {
    probed.push(check.target);
    return { status: 'passing', output: '' };
  });
  const client = new ManifestClient(running.url);
  onTestFinished(async () => {
    client.close();
    await running.stop();
  });
  const command = (args: readonly string[], input = '') => run([...args, '--url', running.url], { input });
  const apply = (body: object, ...args: string[]) => command(['apply', '-', ...args], JSON.stringify(body));
  const stored = async () => {
    const scope = { of: 'service', name: 'db' } as const;
    return (await running.member.registry.compat.listing(scope, storedSecrets, {})).value;
  };
  await apply(entry);
  return { ...running, client, command, apply, stored, probed, read: () => client.getService('db') };
}

test('healthy: a probe sends the token, and callers get a harmless query', async () => {
  const { probed, read } = await start();
  expect(await waitFor(() => probed[0], { what: 'a probe' })).toBe(target);
  expect((await read()).interfaces.REST).toBe(interfaces.REST);
});

test('healthy: the same file changes nothing, with or without an id, and a new password is stored', async () => {
  const { apply, stored } = await start();
  for (const body of [entry, { ...entry, id: undefined }]) {
    expect((await apply(body, '--dry-run')).out).toBe('unchanged db/db (dry run)\n');
    expect(await apply(body)).toMatchObject({ out: 'unchanged db/db\n', err: '' });
  }
  const SQL = interfaces.SQL.replace('hush', 'new');
  expect((await apply({ ...entry, interfaces: { ...interfaces, SQL } })).out).toMatch(/^changed db\/db/);
  expect(await stored()).toEqual([SQL, target]);
});

test('healthy: a record that is sent back keeps its secrets', async () => {
  const { apply, client, read, stored } = await start();
  expect((await apply(await read())).out).toBe('unchanged db/db\n');
  expect((await apply({ ...(await read()), version: '2.0.0' })).out).toBe('changed db/db: version\n');
  await client.update({ ...key, version: '3.0.0', interfaces: (await read()).interfaces });
  await client.register({ ...(await read()), version: '4.0.0' });
  expect([(await read()).version, ...(await stored())]).toEqual(['4.0.0', interfaces.SQL, target]);
});

test('healthy: a password that is written into a record is stored', async () => {
  const { apply, read, stored } = await start();
  const SQL = interfaces.SQL.replace('hush', 'new');
  await apply({ ...(await read()), interfaces: { ...interfaces, SQL } });
  expect(await stored()).toEqual([SQL, target]);
});

test('a URL in the metadata keeps its password until a file or a record has another one', async () => {
  const { apply, member, read } = await start();
  const dsnWith = (password: string, host = 'db') => ({ dsn: `postgres://app:${password}@${host}/shop` });
  const stored = async () => (await storedAt(member, 'db'))[0]?.metadata;
  const file = { ...entry, metadata: dsnWith('hush') };
  await apply(file);
  for (const body of [file, await read()]) expect((await apply(body)).out).toBe('unchanged db/db\n');
  expect((await apply({ ...(await read()), version: '2.0.0' })).out).toBe('changed db/db: version\n');
  expect((await apply({ ...(await read()), metadata: dsnWith('(hidden)', 'other') })).err).toContain('metadata.dsn');
  expect([(await read()).metadata, await stored()]).toEqual([dsnWith('(hidden)'), dsnWith('hush')]);
  const { out } = await apply({ ...file, metadata: dsnWith('hush', 'other') }, '--dry-run');
  expect(out).toContain('-> "postgres://app:(hidden)@other/shop"');
  await apply({ ...(await read()), metadata: dsnWith('of-record') });
  expect(await stored()).toEqual(dsnWith('of-record'));
  await apply({ ...file, metadata: dsnWith('of-file') });
  expect(await stored()).toEqual(dsnWith('of-file'));
});

test('healthy: a kept instance registers again with its secrets after an update', async () => {
  const { client, member, stored } = await start();
  const checks = [{ type: 'http' as const, target: '/up?token=hush' }, { type: 'ttl' as const }];
  const kept = await client.keepRegistered({ ...entry, checks }, { intervalMs: 20 });
  await kept.update({ version: '2.0.0' });
  await member.registry.deregister(key);
  await waitFor(() => kept.reregistrations || undefined, { what: 'the registration' });
  expect(await stored()).toEqual([interfaces.SQL, 'http://10.0.0.1/up?token=hush']);
  await kept.stop();
});

test('a hidden form for another instance or another host is refused', async () => {
  const { apply, client, read, stored } = await start();
  const record = await read();
  const SQL = 'postgres://app:(hidden)@10.0.0.2:5432/shop';
  const checks = [{ type: 'http' as const, target: 'http://10.0.0.2/up?full=1&token=(hidden)' }];
  expect((await apply({ ...record, name: 'copy' })).err).toContain('interfaces.SQL has "(hidden)" in place of');
  await expect(client.update({ ...key, interfaces: { SQL } })).rejects.toMatchObject({ field: 'interfaces.SQL' });
  await expect(client.register({ ...entry, checks })).rejects.toMatchObject({ field: 'checks.0.target' });
  expect(await stored()).toEqual([interfaces.SQL, target]);
});

test('doctor names the instance, and no command prints its secrets', async () => {
  const { apply, command } = await start();
  const doctor = await command(['doctor']);
  expect(doctor.out.replace(/\s+/g, ' ')).toContain('in the addresses of db/db (SQL)');
  const moved = await apply({ ...entry, interfaces: { ...interfaces, SQL: `${interfaces.SQL}2` } }, '--dry-run');
  expect(moved.out).toContain('/shop2');
  expect(JSON.stringify([doctor, moved, await command(['get', 'db']), await command(['history'])])).not.toContain(
    'hush',
  );
});
