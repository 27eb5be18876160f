import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { maxKeyBytes, maxValueBytes } from '../../../../src/shared/replicated/keys/keys.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { sendRaw, transactionOf } from './key-requests.ts';

let registry: TestRegistry;

beforeAll(async () => {
  registry = await startTestRegistry();
});

afterAll(() => registry.close());

const send = (method: string, path: string, body?: string | Buffer, headers?: Record<string, string>) =>
  sendRaw(registry.url, method, path, body, headers);
const put = async (key: string, value: string | Buffer = 'x') => (await send('PUT', `kv/${key}`, value)).text;
const remove = async (key: string) => (await send('DELETE', `kv/${key}`)).text;
const read = async (key: string) => JSON.parse((await send('GET', `kv/${key}`)).text);
const indexOf = async (key: string) => Number((await send('GET', `kv/${key}`)).headers['x-consul-index']);

describe('values', () => {
  test.each(['application/json', 'application/x-www-form-urlencoded', 'text/html', 'no type'])(
    'keep their bytes with the content type %s',
    async (type) => {
      const bytes = Buffer.from([0xff, 0, 0x7b, type.length]);
      expect((await send('PUT', 'kv/bytes', bytes, { 'content-type': type })).text).toBe('true');
      expect((await send('GET', 'kv/bytes?raw')).bytes).toEqual(bytes);
      expect(await read('bytes')).toMatchObject([{ Key: 'bytes', Value: bytes.toString('base64'), LockIndex: 0 }]);
    },
  );

  test('can be empty', async () => {
    await put('empty', '');
    expect(await read('empty')).toMatchObject([{ Value: null, Flags: 0 }]);
    expect(await send('GET', 'kv/empty?raw')).toMatchObject({ status: 200, text: '' });
  });

  test('can have 512 KiB, even in a transaction and in a streamed list', async () => {
    const Value = Buffer.alloc(maxValueBytes, 0xfe).toString('base64');
    expect(await put('long/a', Buffer.from(Value, 'base64'))).toBe('true');
    expect((await send('PUT', 'txn', transactionOf({ Verb: 'set', Key: 'long/b', Value }))).status).toBe(200);
    const entries: { Value: string }[] = await read('long/?recurse');
    expect(entries.map((entry) => entry.Value === Value)).toEqual([true, true]);
    const { text } = await send('PUT', 'txn', transactionOf({ Verb: 'get-tree', Key: 'long/' }));
    expect(JSON.parse(text).Results).toHaveLength(2);
  });

  test.each(['16210313421097356768', '18446744073709551615', '7'])('keep the flags %s', async (flags) => {
    await put(`flags/a?flags=${flags}`);
    await send('PUT', 'txn', `[{"kv": {"verb": "set", "key": "flags/\\"1", "flags": ${flags}}}]`);
    expect((await send('GET', 'kv/flags/?recurse')).text.match(/(?<="Flags":)\d+/g)).toEqual([flags, flags]);
  });
});

test('a list of hundreds of names has each name once', async () => {
  const keys = Array.from({ length: 300 }, (_, i) => `hundreds/${1_000 + i}`);
  const steps = keys.map((Key) => ({ Verb: 'set', Key }));
  for (const start of [0, 100, 200]) await send('PUT', 'txn', transactionOf(...steps.slice(start, start + 100)));
  expect(await read('hundreds/?keys')).toEqual(keys);
  expect(await read('hundreds/?keys&separator=/')).toEqual(keys);
});

test('a prefix is plain text, and a separator cuts the names', async () => {
  for (const key of ['dx', 'd/b/2', 'd/b/1', 'd/a', 'd/', 'D']) await put(key);
  expect(await read('d?keys')).toEqual(['d/', 'd/a', 'd/b/1', 'd/b/2', 'dx']);
  expect(await read('d/?keys&separator=/')).toEqual(['d/', 'd/a', 'd/b/']);
  expect(await read('d/b?recurse=false')).toMatchObject([{ Key: 'd/b/1' }, { Key: 'd/b/2' }]);
  expect([await remove('d/?recurse'), await remove('d/?recurse')]).toEqual(['true', 'true']);
  expect(await read('d?keys')).toEqual(['dx']);
  for (const path of ['d/', 'd/?keys', 'd/?recurse', 'd/?raw']) {
    const headers = { 'x-consul-index': expect.stringMatching(/^[1-9]\d{0,13}$/), 'x-consul-knownleader': 'true' };
    expect(await send('GET', `kv/${path}`)).toMatchObject({ status: 404, text: '', headers });
  }
});

test('cas compares the index of the key', async () => {
  expect([await put('cas?cas=1'), await put('cas?cas=0'), await put('cas?cas=0')]).toEqual(['false', 'true', 'false']);
  const index = await indexOf('cas');
  expect([await put(`cas?cas=${index}`, 'y'), await put(`cas?cas=${index}`, 'z')]).toEqual(['true', 'false']);
  expect([await remove('cas?cas=0'), await remove('cas?cas=18446744073709551615')]).toEqual(['false', 'false']);
  expect([await remove(`cas?cas=${await indexOf('cas')}`), await remove('cas?cas=5')]).toEqual(['true', 'true']);
});

test('a blocking query returns with a deletion below its prefix', async () => {
  await put('watched/a');
  const index = await indexOf('watched/?recurse');
  const blocked = send('GET', `kv/watched/?recurse&index=${index}`);
  await put('unwatched');
  await remove('watched/a');
  const { status, headers } = await blocked;
  expect([status, Number(headers['x-consul-index']) > index]).toEqual([404, true]);
});

test('a transaction that fails changes nothing', async () => {
  const steps = transactionOf({ Verb: 'set', Key: 'atomic', Value: 'eA==' }, { Verb: 'get', Key: 'absent' });
  const { status, text } = await send('PUT', 'txn', steps);
  expect([status, JSON.parse(text)]).toEqual([
    409,
    { Results: null, Errors: [{ OpIndex: 1, What: expect.stringContaining('absent') }] },
  ]);
  expect((await send('GET', 'kv/atomic')).status).toBe(404);
});

test.each([
  ['a//b?flags=1', '/v1/kv/a/b?flags=1'],
  ['a/%2e%2e/b%3F/', '/v1/kv/b%3F/'],
  ['../..//%5Cexample.com', '/%5Cexample.com'],
])('a read of the path %s is redirected', async (key, location) => {
  expect(await send('GET', `kv/${key}`)).toMatchObject({ status: 301, headers: { location } });
});

test('a transaction takes 128 operations with the longest keys and values', async () => {
  const Value = Buffer.alloc(maxValueBytes / 128).toString('base64');
  const keys = Array.from({ length: 128 }, (_, at) => `many/${at}`.padEnd(maxKeyBytes, 'k'));
  const { status } = await send('PUT', 'txn', transactionOf(...keys.map((Key) => ({ Verb: 'set', Key, Value }))));
  expect([status, await read('many/?keys')]).toEqual([200, keys.toSorted()]);
});

test.each([[[]], [[{ Verb: 'delete', Key: 'other' }]]])('get-or-empty does not fail, beside %j', async (others) => {
  await put('here');
  const steps = ['here', 'absent'].map((Key) => ({ Verb: 'get-or-empty', Key }));
  const { text, headers } = await send('PUT', 'txn', transactionOf(...steps, ...others));
  expect(JSON.parse(text).Results).toMatchObject([
    { KV: { Key: 'here', Value: 'eA==' } },
    { KV: { Key: 'absent', Value: null, ModifyIndex: 0 } },
  ]);
  const contact = [headers['x-consul-knownleader'], headers['x-consul-lastcontact']];
  expect(contact).toEqual(others.length === 0 ? ['true', '0'] : [undefined, undefined]);
});

test('the names of an empty store are an empty list', async () => {
  await remove('?recurse');
  expect(await send('GET', 'kv/?keys')).toMatchObject({ status: 200, text: '[]' });
  expect((await send('GET', 'kv/?recurse')).status).toBe(404);
});

test('a key is percent-decoded once', async () => {
  await put('percent%2F%252F+%C3%BC');
  expect(await read('percent?keys')).toEqual(['percent/%2F+ü']);
});

const set = { Verb: 'set', Key: 'refused' };
const tooLong = Buffer.alloc(maxValueBytes + 1);

test.each<[string, string, number, string, (string | Buffer)?]>([
  ['GET', 'kv/', 400, 'Missing key name'],
  ['PUT', 'kv/?recurse', 400, 'Missing key name'],
  ['DELETE', 'kv', 400, 'Missing key name'],
  ['DELETE', 'kv/refused?cas=1&recurse', 400, 'Conflicting flags'],
  ['PUT', 'kv/refused?cas=1&acquire=a', 400, 'Conflicting flags'],
  ['PUT', 'kv/refused?release=a&acquire=a', 400, 'Conflicting flags'],
  ['PUT', 'kv/refused?acquire=a', 500, 'invalid session "a"'],
  ['PUT', 'kv/refused?flags=18446744073709551616', 400, '?flags'],
  ['PUT', 'kv/refused?cas=', 400, '?cas'],
  ['PUT', 'kv/refused?dc=other', 500, 'No path to datacenter'],
  ['PUT', 'kv/refused%', 400, 'percent-encoded'],
  ['PUT', 'kv/refused', 413, '524288', tooLong],
  ['POST', 'kv/refused', 405, 'Use GET, PUT or DELETE'],
  ['PUT', 'txn', 400, 'must be a list'],
  ['PUT', 'txn', 400, 'not valid JSON', '[{'],
  ['PUT', 'txn', 400, 'KV must be an object', '[{}]'],
  ['PUT', 'txn', 501, 'no Node operations', '[{"Node": {}}]'],
  ['PUT', 'txn', 413, '129 > 128', transactionOf(...Array(129).fill(set))],
  ['PUT', 'txn', 413, 'Value is too large', transactionOf({ ...set, Value: tooLong.toString('base64') })],
  ['PUT', 'txn', 409, 'invalid session', transactionOf(set, { ...set, Verb: 'lock', Session: 'a' })],
  ['PUT', 'txn', 400, 'Operation 1: Verb', transactionOf(set, { ...set, Verb: 'toString' })],
  ['PUT', 'txn', 400, 'base64', transactionOf({ ...set, Value: 'e=A=' })],
  ['PUT', 'txn', 400, 'Flags', transactionOf({ ...set, Flags: -1 })],
  ['PUT', 'txn', 400, 'Index', transactionOf({ ...set, Index: 1.5 })],
  ['PUT', 'txn', 400, 'Unicode', transactionOf({ ...set, Key: '\ud800' })],
  ['PUT', 'txn', 400, 'unknown field', transactionOf({ ...set, Valeu: 'eA==' })],
  ['PUT', 'txn', 409, 'Must provide key', transactionOf(set, { Verb: 'set' })],
])('%s %s is refused with %i: %s', async (method, path, status, message, body) => {
  const response = await send(method, path, body, { connection: 'keep-alive' });
  expect(response).toMatchObject({ status, text: expect.stringContaining(message) });
  expect((await send('GET', 'kv/refused')).status).toBe(404);
});

describe('browsers', () => {
  test('do not render a value as a page', async () => {
    await put('page.html', '<script>alert(1)</script>');
    expect((await send('GET', 'kv/page.html?raw', '', { 'sec-fetch-site': 'none' })).headers).toMatchObject({
      'content-type': 'text/plain; charset=utf-8',
      'x-content-type-options': 'nosniff',
      'content-security-policy': expect.stringContaining('sandbox'),
      'cross-origin-resource-policy': 'same-origin',
    });
  });

  test.each<Record<string, string>>([
    { origin: 'http://other.example' },
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site' },
  ])('cannot use keys for another website: %j', async (headers) => {
    for (const [method, path] of Object.entries({ GET: 'kv/?keys', PUT: 'txn', DELETE: 'kv/?recurse' })) {
      expect((await send(method, path, '', headers)).status).toBe(403);
    }
  });
});
