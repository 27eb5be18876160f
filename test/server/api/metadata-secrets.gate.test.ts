/** Reads hide the secrets of URLs in the metadata, and a record that is sent back keeps them. */

import { expect, onTestFinished, test } from 'vitest';
import { updatedBody } from '../../../src/client/registration/updated-body.ts';
import { call } from '../../harness/rest.ts';
import { startMember, storedAt } from './dns/dns-member.ts';

const urlWith = (password: string, host = 'db') => `postgres://app:${password}@${host}/shop`;
const harmless = { password: 'hush', args: '--token=hush', docs: 'https://docs/a?page=2', mail: 'a:b@c', count: 1 };
const metadataWith = (first: string, second: string) => ({
  ...harmless,
  dsn: urlWith(first),
  note: `It needs ${urlWith(first)} and token=none-of-a-url.`,
  pools: { urls: [urlWith(first), urlWith(second), urlWith(second, 'replica')] },
});
const [stored, shown] = [metadataWith('one', 'two'), metadataWith('(hidden)', '(hidden)')];
const body = { name: 'db', id: 'db-1', version: '1.0.0', interfaces: { TCP: '10.0.0.1:80' }, metadata: stored };

async function start() {
  const { member, url, stop } = await startMember();
  onTestFinished(stop);
  const send = (method: Parameters<typeof call>[1], path: string, sent?: object) =>
    call(url, method, `/v1/${path}`, sent);
  const read = async (path: string) => (await send('GET', path)).body;
  return { send, read, listed: async () => (await storedAt(member, 'db'))[0] };
}

test('a read changes only the URLs, and a registration or an update with them keeps the secrets', async () => {
  const { send, read, listed } = await start();
  await send('POST', 'services', body);
  const [record] = await read('services/db/instances');
  expect(record.metadata).toEqual(shown);
  await send('POST', 'services', { ...body, version: '2.0.0', metadata: shown });
  expect(await listed()).toMatchObject({ version: '2.0.0', metadata: stored });
  await send('PATCH', 'services/db/db-1', { metadata: { pools: { urls: [urlWith('(hidden)', 'replica')] } } });
  expect((await listed())?.metadata).toEqual({ ...stored, pools: { urls: [urlWith('two', 'replica')] } });
  expect(updatedBody(body, { name: 'db', id: 'db-1' }, record).metadata).toEqual(stored);
});

test('a hidden form with another host is refused where it would replace a secret, and accepted elsewhere', async () => {
  const { send, listed } = await start();
  expect((await send('POST', 'services', { ...body, metadata: shown })).status).toBe(201);
  await send('POST', 'services', body);
  const moved = await send('PATCH', 'services/db/db-1', { metadata: { dsn: urlWith('(hidden)', 'other') } });
  expect([moved.status, JSON.stringify(moved.body)]).toEqual([400, expect.stringContaining('metadata.dsn')]);
  await send('PATCH', 'services/db/db-1', { metadata: { copy: shown.dsn } });
  expect((await listed())?.metadata).toEqual({ ...stored, copy: shown.dsn });
});

test('a filter does not confirm a guessed password', async () => {
  const { send, read } = await start();
  await send('POST', 'services', body);
  const find = (key: 'dsn' | 'docs') =>
    read(`services/db/instances?metadata.${key}=${encodeURIComponent(stored[key])}`);
  expect([await find('dsn'), await find('docs')]).toMatchObject([[], [{ id: 'db-1' }]]);
});

test("a service and a node of Consul's API keep their latest secrets when they are sent back", async () => {
  const { send, read, listed } = await start();
  const register = (NodeMeta: object, Meta: object) =>
    send('PUT', 'catalog/register', {
      Node: 'rds',
      Address: '10.0.0.1',
      NodeMeta,
      Service: { Service: 'db', Port: 80, Meta },
    });
  await register({ admin: urlWith('of-node') }, { dsn: urlWith('old') });
  await send('PATCH', `services/db/${(await listed())?.id}`, { metadata: { dsn: urlWith('new') } });
  const [{ Node, Service }] = await read('health/service/db');
  expect([Node.Meta.admin, Service.Meta.dsn]).toEqual([shown.dsn, shown.dsn]);
  expect((await register(Node.Meta, { ...Service.Meta, zone: 'b' })).status).toBe(200);
  const meta = { dsn: urlWith('new'), zone: 'b' };
  expect(await listed()).toMatchObject({
    metadata: meta,
    compat: { consul: { meta, external: { meta: { admin: urlWith('of-node') } } } },
  });
});

test.each([
  (password: string) =>
    JSON.stringify({ docs: 'https://wiki.example', owner: 'ops@example.com', db: urlWith(password) }),
  (password: string) => JSON.stringify([`http://web:80?token=${password}`, 'http://web:81', 'ops@example.com']),
  (password: string) => `{'hook': 'https://ci/run?token=${password}', 'team': 'shop'}`,
])('a text with JSON keeps all but the secrets of its URLs (%#)', async (textWith) => {
  const { send, read } = await start();
  await send('PUT', 'agent/service/register', { Name: 'db', Port: 80, Meta: { config: textWith('hush') } });
  const [{ ServiceMeta }] = await read('catalog/service/db');
  expect(ServiceMeta.config).toBe(textWith('(hidden)'));
});
