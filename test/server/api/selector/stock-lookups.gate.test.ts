/** A program without a client library stays in its environment with `GetService` and with `?list=true`. */

import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { RegistryCalls } from '../../../../src/client/calls/registry-calls.ts';
import { grpcTransport } from '../../../../src/client/grpc/grpc-member.ts';
import { call } from '../../../harness/rest.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { bearer, type MemberApis, startMemberApis } from '../access/member-apis.ts';
import { interfacesAt, numbersIn } from './ways.ts';

type Headers = Readonly<Record<string, string>>;

const preview = 'pr-1-on-staging';

/** Each row has the number in the address, the service, the environment, and further metadata. */
const fleet: readonly (readonly [number, string, string | undefined, object?])[] = [
  [1, 'web', 'production'],
  [2, 'web', undefined],
  [3, 'web', 'staging'],
  [4, 'web', 'development', { tags: ['canary'] }],
  [5, 'web', preview],
  [6, 'db', 'production'],
  [7, 'mail', 'production', { manifest_shared: true }],
  [8, 'mail', 'production'],
  [9, 'tool', 'development'],
];

let apis: MemberApis;

function register(...[number, name, environment, more]: (typeof fleet)[number]) {
  const [interfaces, metadata] = [interfacesAt(number), { environment, ...more }];
  return apis.registry.register({ name, id: `at-${number}`, version: '1.0.0', interfaces, metadata, permanent: true });
}

beforeAll(async () => {
  apis = await startMemberApis({}, 'read');
  for (const row of fleet) await register(...row);
  return () => apis.stop();
});

const within = (environment: string | undefined): Headers =>
  environment ? { 'x-manifest-own-environment': environment } : {};

const get = (url: string, path: string, headers: Headers = {}) =>
  call(url, 'GET', `/v1/services/${path}`, undefined, { headers });

async function getService(request: object, metadata?: Headers) {
  const answer = await apis.client.call('manifest.v1.Registry/GetService', request, metadata, 60_000);
  if ('code' in answer) throw new Error(answer.details);
  return { numbers: numbersIn(answer.response), revision: Number(answer.response.revision) };
}

async function getList(url: string, name: string, query: string, headers?: Headers) {
  const { status, body, headers: received } = await get(url, `${name}?list=true${query}`, headers);
  expect({ status, body }).toEqual({ status: 200, body: expect.any(Array) });
  return { numbers: numbersIn(body), revision: Number(received['x-manifest-index']) };
}

async function expectInEachLookup(name: string, query: string, filter: object, headers: Headers, numbers: unknown) {
  expect(await getService({ name, filter }, headers), 'GetService').toMatchObject({ numbers });
  expect(await getList(apis.url, name, query, headers), 'a member').toMatchObject({ numbers });
  expect(await getList(apis.gateway, name, query, headers), 'a gateway').toMatchObject({ numbers });
}

test.each([
  [undefined, 'web', [1, 2]],
  [undefined, 'db', [6]],
  [undefined, 'tool', [9]],
  [undefined, 'nobody', []],
  ['production', 'web', [1, 2]],
  ['production', 'tool', []],
  ['staging', 'web', [3]],
  ['staging', 'db', []],
  ['staging', 'mail', [7]],
  ['staging', 'tool', []],
  ['development', 'web', [4]],
  [preview, 'web', [5]],
  ['pr-2-on-staging', 'web', [3]],
])('a caller in %s finds the instances of %s at %j', async (environment, name, numbers) => {
  const headers = within(environment);
  await expectInEachLookup(name, '', {}, headers, numbers);
  await expectInEachLookup(name, '&status=serving', { status: 'serving' }, headers, numbers);
  await expectInEachLookup(name, '&datacenter=nearest', { datacenter: 'nearest' }, headers, numbers);
});

test.each([
  ['environment=development', { environment: 'development' }, [4]],
  ['instance_id=at-4', { instance_id: 'at-4' }, [4]],
  ['include_environment=production', { include_environment: 'production' }, [1, 2, 3, 4]],
  [`include_environment=${preview}`, { include_environment: preview }, [1, 2, 3, 4, 5]],
  ['include_environment=*', { include_environment: '*' }, [1, 2, 3, 4, 5]],
  ['tag=canary', { tags: ['canary'] }, []],
])('the filter %s, which is %j in gRPC, finds %j', async (query, filter, numbers) => {
  for (const own of [undefined, 'staging']) await expectInEachLookup('web', `&${query}`, filter, within(own), numbers);
});

test("the caller's own environment comes before those of its token and its host, and widens no right", async () => {
  const writer = bearer(await apis.secured.create('writer', { write: ['*'], environments: ['development'] }));
  await expectInEachLookup('web', '', {}, writer, [4]);
  const elsewhere = { ...writer, 'x-manifest-environment': 'production' };
  await expectInEachLookup('web', '', {}, { ...elsewhere, ...within('staging') }, [3]);
  const reader = bearer(await apis.secured.create('reader', { read_services: ['*'], environments: ['staging'] }));
  await expectInEachLookup('db', '', {}, { ...reader, ...within('production') }, []);
});

test('a misspelled environment is refused, so that its caller does not reach production', async () => {
  const message = expect.stringContaining('X-Manifest-Own-Environment must be');
  for (const url of [apis.url, apis.gateway])
    expect(await get(url, 'web?list=true', within('stagin'))).toMatchObject({ status: 400, body: { message } });
  await expect(getService({ name: 'web' }, within('stagin'))).rejects.toMatchObject({ message });
});

describe('the parameter list', () => {
  test('gives an array where the plain lookup gives an object or 404, with another ETag', async () => {
    const [plain, list] = [await get(apis.url, 'db?list=false'), await get(apis.url, 'db?list=true')];
    expect([plain.body.id, list.body]).toEqual(['at-6', [plain.body]]);
    expect((await get(apis.url, 'nobody?list=false')).status).toBe(404);
    const again = (etag: unknown) => get(apis.url, 'db?list=true', { 'if-none-match': String(etag) });
    expect([(await again(plain.headers.etag)).status, (await again(list.headers.etag)).status]).toEqual([200, 304]);
  });

  test.each(['web?list=yes', 'web?list', 'web?list=true&list=true', 'web/instances?list=true'])(
    'is refused in %s',
    async (path) => {
      expect(await get(apis.url, path)).toMatchObject({ status: 400, body: { field: 'list' } });
    },
  );
});

type Poll = (name: string, after: number | undefined, seconds: number) => ReturnType<typeof getService>;

const overRest =
  (place: 'url' | 'gateway'): Poll =>
  (name, after, seconds) =>
    getList(apis[place], name, after ? `&index=${after}&wait=${seconds}s` : '', within('staging'));

const overGrpc: Poll = (name, after, wait) =>
  getService({ name, ...(after && { after_revision: after, wait }) }, within('staging'));

test.each([
  ['grpc', overGrpc],
  ['member', overRest('url')],
  ['gateway', overRest('gateway')],
])('a long poll over %s waits for the first instance in the environment of its caller', async (way, poll) => {
  const name = `late-${way}`;
  await register(20, name, 'production');
  const { revision } = await poll(name, undefined, 0);
  const polled = poll(name, revision, 300);
  await waitFor(() => apis.secured.member.cluster.watchers(name).then((all) => all[0]), { what: 'the long poll' });
  await register(21, name, 'staging');
  expect(await polled).toMatchObject({ numbers: [21] });
});

test("the gRPC client reads an inventory, because it chooses by itself, and omits others' previews", async () => {
  const calls = new RegistryCalls(grpcTransport, [apis.grpcAddress], { discover: false });
  onTestFinished(() => calls.close());
  const read = async (filter: object) => numbersIn((await calls.getInstances('web', filter)).value);
  expect(await read({})).toEqual([1, 2, 3, 4]);
  expect(await read({ environment: 'production' })).toEqual([1]);
  expect(await read({ include_environment: preview })).toEqual([1, 2, 3, 4, 5]);
});

test("a gateway's long poll of /instances is an inventory", async () => {
  expect(numbersIn((await get(apis.gateway, 'web/instances?index=1&wait=1s')).body)).toEqual([1, 2, 3, 4]);
});

test('a lookup of production that omits an unlabelled instance names the header that finds it', async () => {
  await register(20, 'ledger', undefined);
  const { status, body } = await get(apis.url, 'ledger?environment=production');
  expect([status, body.message]).toEqual([404, expect.stringContaining('X-Manifest-Own-Environment: production')]);
  expect((await get(apis.url, 'ledger', within('production'))).body).toMatchObject({ id: 'at-20' });
});
