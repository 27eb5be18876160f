import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseSessionBody, parseTerms } from '../../../../src/shared/consul/session-body.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { call } from '../../../harness/rest.ts';
import { adminToken, type Secured, startSecured } from '../../security/secured.ts';

test('a session lasts twice its TTL, as Patroni expects', () => {
  expect(parseTerms(parseSessionBody({ ttl: '15.0s' }))).toMatchObject({ ttlText: '15.0s', lifeMs: 30_000 });
  expect(parseTerms(parseSessionBody({ Checks: [] })).lifeMs).toBeNull();
});

test.each([
  [undefined, 15e9],
  [0, 0],
  [5, 5e9],
  [5_000, 5_000],
  ['1ms', 1e6],
])('the LockDelay %s means %i nanoseconds', (LockDelay, nanoseconds) => {
  expect(parseSessionBody({ LockDelay }).lockDelayNs).toBe(nanoseconds);
});

describe('sessions', () => {
  let registry: TestRegistry;

  beforeAll(async () => {
    registry = await startTestRegistry();
  });

  afterAll(() => registry.close());

  const get = (path: string) => call(registry.url, 'GET', `/v1/${path}`);
  const put = (path: string, body?: unknown) => call(registry.url, 'PUT', `/v1/${path}`, body);
  const create = async (body: object = {}): Promise<string> =>
    (await put('session/create', { TTL: '1h', ...body })).body.ID;
  const acquire = async (key: string, id: string) => (await put(`kv/${key}?acquire=${id}`, 1)).body;

  test('are shown as they were created, and listed by their node', async () => {
    const ID = await create({ name: 'x'.repeat(5_000), behavior: 'delete', CreateIndex: 1 });
    const { body } = await get(`session/info/${ID.toUpperCase()}`);
    const { NodeName } = (await get('agent/self')).body.Config;
    const fields = { LockDelay: 15e9, Behavior: 'delete', TTL: '1h', NodeChecks: ['serfHealth'], ServiceChecks: null };
    expect(body).toMatchObject([{ ID, Name: 'x'.repeat(256), Node: NodeName, ...fields }]);
    expect((await put(`session/renew/${ID}`)).body).toEqual(body);
    expect((await get(`session/node/${NodeName}`)).body).toEqual(expect.arrayContaining(body));
  });

  test('are not found by an id of 36 digits without hyphens', async () => {
    expect(await get(`session/info/${'1'.repeat(36)}`)).toMatchObject({ status: 200, body: [] });
    expect((await put(`session/renew/${'1'.repeat(36)}`)).status).toBe(404);
  });

  test('wake the readers of the session and of its keys when they end, and leave a lock delay', async () => {
    const [holder, waiter] = [await create(), await create()];
    expect([await acquire('a', holder), await acquire('a', waiter)]).toEqual([true, false]);
    const waitAt = async (path: string) => {
      const { headers } = await get(path);
      return { response: get(`${path}?index=${headers['x-consul-index']}`) };
    };
    const [session, key] = [await waitAt(`session/info/${holder}`), await waitAt('kv/a')];
    expect((await put(`session/destroy/${holder}`)).body).toBe(true);
    expect((await session.response).body).toEqual([]);
    expect((await key.response).body[0]).not.toHaveProperty('Session');
    expect(await acquire('a', waiter)).toBe(false);
    expect(await put(`kv/b?acquire=${holder}`)).toMatchObject({ status: 500, body: `invalid session "${holder}"` });
    expect((await put(`session/renew/${holder}`)).status).toBe(404);
    expect((await put(`session/destroy/${holder}`)).body).toBe(true);
  });

  test.each([
    ['agent/check/fail/service:web', { ServiceChecks: [{ ID: 'service:web' }] }],
    ['agent/check/deregister/service:web', { Checks: ['serfHealth', 'service:web'] }],
    ['agent/service/deregister/web', { NodeChecks: ['service:web'] }],
  ])('that name a check survive a warning, and end with %s', async (path, checks) => {
    await put('agent/service/register', { Name: 'web', Check: { TTL: '1h' } });
    await put('agent/check/pass/service:web');
    const id = await create({ TTL: '', ...checks });
    await put('agent/check/warn/service:web');
    expect((await get(`session/info/${id}`)).body).toMatchObject([{ ServiceChecks: [{ ID: 'service:web' }] }]);
    await put(path);
    expect((await get(`session/info/${id}`)).body).toEqual([]);
    expect((await put('session/create', checks)).status).toBe(500);
  });

  test.each([
    ['create', undefined, 500, 'Set a TTL'],
    ['create', { TTL: '0s', Checks: ['serfHealth'] }, 500, 'Set a TTL'],
    ['create', { TTL: '9s' }, 500, 'Invalid Session TTL'],
    ['create', { TTL: '25h' }, 500, 'Invalid Session TTL'],
    ['create', { TTL: '1h', Behavior: 'keep' }, 500, 'Invalid Behavior'],
    ['create', { TTL: '1h', Node: 'absent' }, 500, 'Missing node registration'],
    ['create', { Checks: ['absent'] }, 500, 'Missing check "absent"'],
    ['create', { Checks: Array.from({ length: 65 }, (_, at) => `${at}`) }, 500, 'at most 64 checks'],
    ['create?dc=other', { TTL: '1h' }, 500, 'No path to datacenter'],
    ['create', { TTL: 15 }, 400, 'TTL must be a string'],
    ['create', { LockDelay: 'soon' }, 400, 'LockDelay must be a duration'],
    ['create', [], 400, 'JSON object'],
    ['renew/', undefined, 400, 'Missing session'],
    ['destroy/x', undefined, 400, 'Invalid session ID'],
  ])('refuse %s with %j', async (path, body, status, text) => {
    const before = (await get('session/list')).body;
    expect(await put(`session/${path}`, body)).toMatchObject({ status, body: expect.stringContaining(text) });
    expect((await get('session/list')).body).toEqual(before);
  });
});

describe('the rights on sessions', () => {
  let member: Secured;
  let [creator, successor, stranger, reader] = ['', '', '', ''];

  beforeAll(async () => {
    member = await startSecured({ anonymous: 'read' });
    creator = await member.create('creator', { write_keys: ['app/'] });
    successor = await member.create('successor', { write_keys: ['app/'] });
    stranger = await member.create('stranger', { write_keys: ['other/'] });
    reader = await member.create('reader', { read_keys: ['app/'] });
  });

  afterAll(() => member.stop());

  const put = (token: string | null, path: string, body?: unknown) => member.ask(token, 'PUT', `/v1/${path}`, body);
  const create = async () => ((await put(creator, 'session/create', { TTL: '1h' })).body as { ID: string }).ID;
  const statuses = (path: string, ...tokens: readonly (string | null)[]) =>
    Promise.all(tokens.map(async (token) => (await put(token, path)).status));

  test('a caller needs a right on keys to list sessions, and the right to write keys to create one', async () => {
    expect((await member.ask(null, 'GET', '/v1/session/list')).status).toBe(403);
    expect((await member.ask(reader, 'GET', '/v1/session/list')).status).toBe(200);
    expect(await statuses('session/create', null, reader)).toEqual([403, 403]);
  });

  test('a list shows the id of a session only to its creator, and to callers that may read all keys', async () => {
    const id = await create();
    const isListedFor = async (token: string) =>
      JSON.stringify((await member.ask(token, 'GET', '/v1/session/list')).body).includes(id);
    expect(await Promise.all([creator, adminToken, stranger].map(isListedFor))).toEqual([true, true, false]);
  });

  test('another token may renew and destroy a session only if it may write the locked keys', async () => {
    const id = await create();
    expect(await statuses(`kv/app/lock?acquire=${id}`, stranger, reader, creator)).toEqual([403, 403, 200]);
    expect(await statuses(`session/renew/${id}`, stranger, reader, successor, creator)).toEqual([403, 403, 200, 200]);
    expect(await statuses(`session/destroy/${id}`, stranger, reader)).toEqual([403, 403]);
    expect(await statuses(`session/destroy/${id}`, successor)).toEqual([200]);
    expect(await statuses(`session/renew/${id}`, creator)).toEqual([404]);
  });

  test('a token that may not renew a session cannot lock its own keys with it', async () => {
    const id = await create();
    expect(await statuses(`kv/app/shared?acquire=${id}`, creator)).toEqual([200]);
    expect(await statuses(`kv/other/x?acquire=${id}`, stranger)).toEqual([403]);
    expect((await put(stranger, 'txn', [{ KV: { Verb: 'lock', Key: 'other/x', Session: id } }])).status).toBe(403);
    expect((await put(successor, `kv/app/second?acquire=${id}`)).body).toBe(true);
    expect(await statuses(`session/renew/${id}`, successor)).toEqual([200]);
  });

  test('only its creator or an admin may use a session without keys', async () => {
    for (const token of [creator, adminToken]) {
      const id = await create();
      for (const path of [`session/renew/${id}`, `kv/app/free?acquire=${id}`, `session/destroy/${id}`])
        expect(await statuses(path, successor)).toEqual([403]);
      expect(await statuses(`session/renew/${id}`, token)).toEqual([200]);
      expect(await statuses(`session/destroy/${id}`, token)).toEqual([200]);
    }
  });
});
