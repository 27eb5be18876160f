import { afterAll, beforeAll, expect, test } from 'vitest';
import { HostCheck } from '../../../../src/shared/listeners/host-check.ts';
import { adminToken, open, type Secured, startSecured } from '../../security/secured.ts';

const secret = 'a-value-that-is-secret';

let member: Secured;
let [writer, reader, ofServices] = ['', '', ''];

beforeAll(async () => {
  member = await startSecured({ anonymous: 'read', 'auth-token': 'the-shared-token-of-all-services' });
  writer = await member.create('writer', { write_keys: ['app/'], read_keys: ['shared/'] });
  reader = await member.create('reader', { read_keys: ['app/'] });
  ofServices = await member.create('services', { write: ['*'] });
  for (const key of ['app/a', 'apple', 'shared/a']) await member.ask(adminToken, 'PUT', `/v1/kv/${key}`, secret);
});

afterAll(() => member.stop());

const statusOf = async (token: string | null, method: string, path: string, body?: unknown) =>
  (await member.ask(token, method, `/v1/${path}`, body)).status;
const transact = (token: string | null, ...steps: readonly (readonly [string, string])[]) =>
  statusOf(
    token,
    'PUT',
    'txn',
    steps.map(([Verb, Key]) => ({ KV: { Verb, Key } })),
  );

async function headOf(token: string | null, path: string) {
  const { statusCode, headers } = (await open(`${member.url}/v1/kv/${path}`, token)).resume();
  return { statusCode, index: headers['x-consul-index'], filtered: headers['x-consul-results-filtered-by-acls'] };
}

test('a read omits the keys of other prefixes, and marks the result as filtered', async () => {
  expect((await member.ask(writer, 'GET', '/v1/kv/?keys')).body).toEqual(['app/a', 'shared/a']);
  expect((await member.ask(reader, 'GET', '/v1/kv/?keys&separator=/')).body).toEqual(['app/']);
  expect(await headOf(reader, 'app?recurse')).toMatchObject({ statusCode: 200, filtered: 'true' });
  expect(await headOf(reader, 'app/?recurse')).toMatchObject({ statusCode: 200, filtered: undefined });
});

test('a missing key gets 404 only within the prefixes of the token', async () => {
  expect(await statusOf(reader, 'GET', 'kv/app/absent')).toBe(404);
  const refused = { status: 403, body: expect.stringContaining('read the key "apple"') };
  expect(await member.ask(reader, 'GET', '/v1/kv/apple')).toMatchObject(refused);
});

test('a caller without rights on keys cannot find out which keys exist, and cannot write', async () => {
  for (const token of [null, ofServices, 'the-shared-token-of-all-services']) {
    const absent = await headOf(token, 'absent?recurse');
    expect(absent).toMatchObject({ statusCode: 404, filtered: 'true' });
    for (const path of ['app/a?recurse', 'app?keys', '?recurse']) expect(await headOf(token, path)).toEqual(absent);
    for (const path of ['absent', 'app/a', 'app/a?raw', 'app/a?stale', 'app/a?index=99999999999999&wait=1m'])
      expect(await headOf(token, path)).toMatchObject({ statusCode: 403, index: undefined });
    expect(await statusOf(token, 'PUT', 'kv/app/a')).toBe(403);
    for (const verb of ['get', 'get-tree', 'check-index', 'check-not-exists', 'set']) {
      expect(await transact(token, [verb, 'app/a'])).toBe(403);
    }
  }
});

test('a write needs the right for every step, and for the whole tree', async () => {
  const everything = async () => (await member.ask(adminToken, 'GET', '/v1/kv/?recurse')).body;
  const before = await everything();
  for (const verb of ['set', 'cas', 'delete', 'delete-cas', 'delete-tree']) {
    expect(await transact(writer, ['set', 'app/b'], [verb, 'shared/a'])).toBe(403);
    expect(await transact(reader, [verb, 'app/a'])).toBe(403);
  }
  expect(await statusOf(writer, 'DELETE', 'kv/app?recurse')).toBe(403);
  expect(await statusOf(writer, 'PUT', 'agent/service/register', { Name: 'web' })).toBe(403);
  expect(await everything()).toEqual(before);
  expect(await transact(reader, ['get', 'app/a'])).toBe(200);
  expect(await transact(writer, ['set', 'app/b/1'], ['get', 'shared/a'])).toBe(200);
  expect(await statusOf(writer, 'DELETE', 'kv/app/b?recurse')).toBe(200);
});

test('a blocking query ends when its token is deleted', async () => {
  const token = await member.create('brief', { read_keys: [''] });
  const { index } = await headOf(token, 'app/a');
  const blocked = statusOf(token, 'GET', `kv/app/a?index=${index}`);
  await headOf(token, 'app/a');
  await member.remove('brief');
  expect(await blocked).toBe(403);
});

test('no value appears in the log, the history, the audit or an error', async () => {
  const refused = await member.ask(writer, 'PUT', '/v1/txn', [{ KV: { Verb: 'set', Key: 'app/c', Value: secret } }]);
  const records = await Promise.all(['history', 'audit'].map((path) => member.ask(adminToken, 'GET', `/v1/${path}`)));
  const all = JSON.stringify([refused, records, member.lines]);
  for (const form of [secret, btoa(JSON.stringify(secret))]) expect(all).not.toContain(form);
});

test.each([
  ['a browser over HTTP', { 'accept-language': 'en' }, true],
  [
    'a browser over HTTPS',
    { 'accept-language': 'en', 'sec-fetch-mode': 'cors', 'sec-fetch-site': 'same-origin' },
    true,
  ],
  ['the fetch of Node.js', { 'accept-language': '*', 'sec-fetch-mode': 'cors' }, false],
  ['curl', {}, false],
])('on a server that listens on the network, the host name is checked for %s: %j %s', (_, headers, isRefused) => {
  const check = (host: string) => () => new HostCheck(['known.example']).refuseWebPages({ ...headers, host });
  expect(check('known.example:8500')).not.toThrow();
  if (isRefused) expect(check('other.example:8500')).toThrow('DNS rebinding');
  else expect(check('other.example:8500')).not.toThrow();
});
