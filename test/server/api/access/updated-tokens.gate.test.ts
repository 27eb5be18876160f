import { Agent, get } from 'node:http';
import { json } from 'node:stream/consumers';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { run } from '../../../cli/command-line.ts';
import { adminToken, instanceOf } from '../../security/secured.ts';
import { send } from '../http.ts';
import { bearer, type MemberApis, startMemberApis } from './member-apis.ts';

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({});
  return () => apis.stop();
});

const update = (...words: string[]) => run(['token', 'update', ...words, '--url', apis.url, '--token', operator]);

let operator: string;
beforeAll(async () => {
  operator = await apis.secured.create('updater', { admin: true });
});

test('an update changes only the rights that it names', async () => {
  await apis.secured.create('db', { node: 'db', write: ['pg'], read_keys: [''] });
  expect((await update('db', '--add-write', 'web')).out).toContain(': node db; write pg, web; read all keys.');
  expect((await update('db', '--write', 'shop', '--clear', 'read-keys')).out).toContain(': node db; write shop.');
  await update('db', '--add-write', 'shop');
  expect((await update('db', '--admin')).err).toContain('The token of a node cannot');
  expect((await update('db')).err).toContain('no change was given');
  expect((await update('db', '--clear', 'all')).err).toContain('--clear takes one of');
  expect((await update('nobody', '--backup')).err).toContain('There is no token');
  const { changes } = (await apis.secured.ask(adminToken, 'GET', '/v1/history/tokens')).body;
  expect(changes.slice(0, 3)).toMatchObject([{ type: 'updated' }, { type: 'updated' }, { type: 'created' }]);
});

test('an open connection has the new rights at once', async () => {
  const headers = bearer(await apis.secured.create('open', { write: ['old'] }));
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const whoAmI = () =>
    new Promise((resolve) => get(`${apis.url}/v1/whoami`, { agent, headers }, (response) => resolve(json(response))));
  expect(await whoAmI()).toMatchObject({ write: ['old'] });
  await update('open', '--write', 'new');
  expect(await whoAmI()).toMatchObject({ write: ['new'] });
});

test('a long poll ends with an error that clients retry', async () => {
  const headers = bearer(await apis.secured.create('poller'));
  const path = '/v1/services?name=none&wait=60s';
  const first = await send(apis.url, { path, headers });
  const poll = send(apis.url, { path: `${path}&index=${first.headers['x-manifest-index']}`, headers });
  await expect.poll(() => apis.secured.member.watchers).toBe(1);
  await update('poller', '--backup');
  expect(await poll).toMatchObject({ status: 503, text: expect.stringContaining('have changed') });
});

test("a client's watch goes on after an update", async () => {
  const client = new ManifestClient(apis.url, { authToken: await apis.secured.create('watcher') });
  onTestFinished(() => client.close());
  const seen = (async () => {
    for await (const event of client.watch({ services: ['later'] })) if (event.type === 'registered') return true;
    return false;
  })();
  const openings = async () => (await apis.secured.member.cluster.watchers('later', {})).map(({ since }) => since);
  await expect.poll(openings).toHaveLength(1);
  const [first] = await openings();
  await update('watcher', '--backup');
  await expect.poll(openings).not.toContain(first);
  await apis.registry.register(instanceOf('later'));
  expect(await seen).toBe(true);
});
