import { randomUUID } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { beforeAll, describe, expect, test } from 'vitest';
import { sourceFindings } from '../../../../src/member/status/source-findings.ts';
import { PrometheusMetrics } from '../../../../src/server/api/metrics/metrics.ts';
import {
  defaultSourceTimes,
  maxItemsPerChange,
  type SourceChange,
  type SourceRecord,
} from '../../../../src/shared/replicated/sources/sources.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { bearer, type MemberApis, startMemberApis } from './member-apis.ts';

let apis: MemberApis;

beforeAll(async () => {
  const grants = [
    { write: ['billing'], environments: ['staging'] },
    { write: ['orders'], environments: ['production'] },
  ];
  apis = await startMemberApis({
    writer: { write: ['*'] },
    narrow: { write: ['billing'], environments: ['staging'], sources: ['s-*'] },
    granted: { write: ['billing', 'orders'], grants, sources: ['s-*'] },
  });
  return () => apis.stop();
});

type Json = Record<string, unknown>;

/** Repeats the request after a 503, as clients do, because a member rejects writes after a pause of a busy machine. */
function askAt(url: string, method: string, path: string, body?: unknown, token = 'all-services') {
  const headers = { ...bearer(token), ...(body !== undefined && { 'content-type': 'application/json' }) };
  const attempt = async () => {
    const response = await fetch(`${url}/v1${path}`, { method, headers, body: JSON.stringify(body) ?? null });
    const text = await response.text();
    if (response.headers.has('retry-after') || response.status === 503) return undefined;
    return { code: response.status, body: (/^[[{]/.test(text) ? JSON.parse(text) : text) as Json };
  };
  return waitFor(attempt, { what: `a response to ${method} ${path}` });
}

const opening = (): Json => ({ kind: 'kubernetes', holder_id: randomUUID() });

/** Opens a new source, and returns functions that make its puts and send its changes. */
async function openAt(url: string, token?: string) {
  const name = `s-${randomUUID().slice(0, 8)}`;
  const { lease_id } = (await askAt(url, 'PUT', `/sources/${name}`, opening(), token)).body;
  return {
    name,
    leaseId: lease_id as number,
    put: (id: string | number, more: Json = {}) => ({
      name: 'billing',
      id: `${name}-${id}`,
      version: '1.0.0',
      interfaces: { REST: 'http://10.0.0.1:80' },
      ...more,
    }),
    change: (change: Json) => askAt(url, 'POST', `/sources/${name}/changes`, { lease_id, ...change }, token),
    ids: async () => {
      const { value } = await apis.registry.list({ source: name, limit: 1_000, offset: 0 });
      return value.instances.map(({ id }) => id.slice(name.length + 1)).sort();
    },
  };
}

const refusalsIn = ({ body }: { body: Json }): string[] =>
  (body.refused as Json[]).map(({ id, error }) => `${String(id).split('-').at(-1)} ${error}`).sort();

const postTo =
  (urlOf: () => string) =>
  async ({ name, ...body }: SourceChange): Promise<unknown> =>
    (await askAt(urlOf(), 'POST', `/sources/${name}/changes`, body)).body;

async function sendOverGrpc(change: SourceChange): Promise<unknown> {
  const attempt = async () => {
    const answer = await apis.client.call('manifest.v1.Sources/ChangeSource', change, bearer('all-services'));
    return 'code' in answer && answer.code === status.UNAVAILABLE ? undefined : answer;
  };
  const answer = await waitFor(attempt, { what: 'a response to ChangeSource' });
  return 'response' in answer ? answer.response : answer;
}

test.each([
  ['REST', postTo(() => apis.url)],
  ['gRPC', sendOverGrpc],
  ['a gateway', postTo(() => apis.gateway)],
])('every field of a change with the most items takes effect over %s', async (_, send) => {
  const { name, leaseId, put, change } = await openAt(apis.url);
  await change({ put: [put('removed'), put('doubted')] });
  const keyOf = (id: string) => ({ name: 'billing', id: `${name}-${id}` });
  const full: Required<SourceChange> = {
    name,
    lease_id: leaseId,
    put: Array.from({ length: maxItemsPerChange - 2 }, (_item, id) => put(id)),
    remove: [keyOf('removed')],
    doubt: [keyOf('doubted')],
    position: 7,
    omitted: { count: 3, example: 'It has no port.' },
    in_sync: true,
    close: true,
  };
  const tooMany = await send({ ...full, doubt: [keyOf('doubted'), keyOf('one-more')] });
  expect(JSON.stringify(tooMany)).toContain('more than 500 puts and removals');
  expect(await send(full)).toMatchObject({ refused: [] });

  const { value } = await apis.registry.list({ source: name, limit: 1_000, offset: 0 });
  expect(value.instances).toHaveLength(maxItemsPerChange - 1);
  expect(value.instances.filter((each) => each.status !== 'up')).toMatchObject([keyOf('doubted')]);
  const source = apis.secured.member.sources.records.find((each) => each.name === name);
  expect(source).toMatchObject({ position: 7, omitted: full.omitted, synced_at: expect.any(String) });
  expect(source?.holder).toBeUndefined();
});

describe.each([
  ['a member', () => apis.url],
  ['a gateway', () => apis.gateway],
])('sources at %s', (_, urlOf) => {
  const ask = (method: string, path: string, body?: unknown, token?: string) =>
    askAt(urlOf(), method, path, body, token);

  test('a source has one holder, and can be deleted when the holder has closed it', async () => {
    const { name, put, change, ids } = await openAt(urlOf());
    const standby = await ask('PUT', `/sources/${name}`, opening());
    const waiting = expect.objectContaining({ name, state: 'behind', synced_at: null, ...defaultSourceTimes });
    expect(standby).toEqual({ code: 200, body: { source: waiting } });
    const synced = await change({ put: [put(1), put(2, { status: 'unhealthy', draining: true })], in_sync: true });
    expect(synced.body).toEqual({ revision: expect.any(Number), refused: [] });
    expect((await change({ put: [put(1)] })).body).toEqual(synced.body);
    const { body: record } = await ask('GET', `/services/billing/${name}-2`);
    expect(record).toMatchObject({ source: name, status: 'unhealthy', draining: true });
    const listed = { name, state: 'current', instances: 2, synced_at: expect.any(String) };
    expect((await ask('GET', '/sources')).body.sources).toContainEqual(expect.objectContaining(listed));
    expect((await ask('DELETE', `/sources/${name}`)).code).toBe(409);
    await change({ remove: [{ name: 'billing', id: `${name}-1` }], close: true });
    expect(await change({})).toMatchObject({ code: 409, body: { error: 'lease_mismatch' } });
    expect(await ask('DELETE', `/sources/${name}`)).toEqual({ code: 200, body: { removed: 1 } });
    expect(await ids()).toEqual([]);
    expect((await ask('DELETE', `/sources/${name}`)).code).toBe(404);
  });

  test('a bad item is refused, and the other items apply', async () => {
    const { put, change, ids } = await openAt(urlOf());
    const consul = {
      id: 'a',
      name: 'a',
      address: 'a',
      port: 1,
      tags: [],
      meta: {},
      weights: { passing: 1, warning: 1 },
    };
    const bad = [
      put('a', { version: 'one' }),
      put('b', { interfaces: {} }),
      put('c', { permanent: true }),
      put('d', { weight: 0 }),
      put('e', { metadata: { text: 'x'.repeat(11_000) } }),
      put('f', { id: 'other-f' }),
      put('g', { name: 'manifest' }),
      put('h', { consul: { ...consul, others: { Node: 7 } } }),
      put('i', { consul: { ...consul, others: { Port: 'x' } } }),
      put('j', { metadata: { text: '\ud800' } }),
      null,
    ];
    expect(refusalsIn(await change({ put: [...bad, put('good')], remove: [{ id: 'k' }] }))).toEqual([
      ' validation_error',
      'a invalid_version',
      ...['b', 'c', 'd'].map((id) => `${id} validation_error`),
      'e payload_too_large',
      'f validation_error',
      'g forbidden',
      ...['h', 'i', 'j', 'k'].map((id) => `${id} validation_error`),
    ]);
    expect(await ids()).toEqual(['good']);
  });

  test('a change can have 500 items, and be larger than other requests', async () => {
    const { put, change, ids } = await openAt(urlOf());
    const puts = (count: number, bytes: number) =>
      Array.from({ length: count }, (_item, id) => put(id, { metadata: { text: 'x'.repeat(bytes) } }));
    expect((await change({ put: puts(501, 0) })).code).toBe(400);
    expect((await change({ put: puts(100, 6_000) })).code).toBe(413);
    expect((await change({ put: puts(500, 800), in_sync: true, close: true })).body.refused).toEqual([]);
    expect(await ids()).toHaveLength(500);
  });

  test.each([
    ['Prod', {}, 'name'],
    ['a'.repeat(33), {}, 'name'],
    ['s-a', { name: 's-b' }, 'name'],
    ['s-a', { kind: undefined }, 'kind'],
    ['s-a', { holder_id: 'short' }, 'holder_id'],
    ['s-a', { holder: 'a\nb' }, 'holder'],
    ['s-a', { takeover_after: '15' }, 'takeover_after'],
    ['s-a', { unknown_after: 5 }, 'unknown_after'],
    ['s-a', { remove_after: 600 }, 'remove_after'],
    ['s-a', { ttl: 5 }, 'ttl'],
  ])('the opening of %s with %j is rejected', async (name, fields, field) => {
    expect(await ask('PUT', `/sources/${name}`, { ...opening(), ...fields })).toMatchObject({
      code: 400,
      body: { field },
    });
  });

  test('a token needs the right for the source', async () => {
    expect((await ask('PUT', '/sources/s-a', opening(), 'writer')).code).toBe(403);
    expect((await ask('PUT', '/sources/other', opening(), 'narrow')).code).toBe(403);
  });

  test.each([
    ['narrow', ['1'], ['2', '3', '4', '5']],
    ['granted', ['1', '4'], ['2', '3', '5']],
  ])('the patterns and environments of the token "%s" apply to each put', async (token, allowed, refused) => {
    const { put, change, ids } = await openAt(urlOf(), token);
    const placed = (id: number, name: string, environment?: string) => put(id, { name, metadata: { environment } });
    const puts = [
      placed(1, 'billing', 'staging'),
      placed(2, 'billing', 'production'),
      placed(3, 'billing'),
      placed(4, 'orders', 'production'),
      placed(5, 'other', 'staging'),
    ];
    expect(refusalsIn(await change({ put: puts }))).toEqual(refused.map((id) => `${id} forbidden`));
    expect(await ids()).toEqual(allowed);
  });

  test('a token cannot open a source that has instances outside its environments', async () => {
    const { name, put, change } = await openAt(urlOf());
    await change({ put: [put(1, { metadata: { environment: 'production' } })], close: true });
    const opened = await askAt(urlOf(), 'PUT', `/sources/${name}`, opening(), 'narrow');
    expect(opened).toMatchObject({ code: 403, body: { error: 'forbidden' } });
  });

  test('other writers get 409 with the name of the source, but an operator may drain', async () => {
    const { name, put, change } = await openAt(urlOf());
    await change({ put: [put(1)] });
    const path = `/services/billing/${name}-1`;
    const { lease_id } = (await ask('GET', path)).body;
    const message = expect.stringContaining(`the source '${name}'`);
    for (const [method, to, body] of [
      ['POST', '/services', put(1)],
      ['PATCH', path, { version: '2.0.0' }],
      ['PUT', `${path}/heartbeat`, undefined],
      ['PUT', `${path}/heartbeat`, { lease_id }],
      ['DELETE', path, undefined],
    ] as const) {
      expect([method, to, await ask(method, to, body)]).toMatchObject([
        method,
        to,
        { code: 409, body: { error: 'source_conflict', message } },
      ]);
    }
    const batch = await ask('POST', '/heartbeats', { instances: [{ name: 'billing', id: `${name}-1` }] });
    expect(batch.body).toMatchObject({ renewed: 0, failed: [{ message }] });
    expect((await ask('PATCH', `${path}/maintenance`, { draining: true })).code).toBe(200);
  });
});

test("Consul's API shows a copy under its original name, and lets the service register itself beside it", async () => {
  const ask = (method: string, path: string, body?: unknown) => askAt(apis.url, method, path, body);
  const { name, put, change } = await openAt(apis.url);
  const address = '10.0.0.1';
  const weights = { passing: 3, warning: 1 };
  const consul = { id: 'Web_1', name: 'Web_App', address, port: 80, tags: ['A=b'], meta: {}, weights, others: {} };
  const passing = async () => (await ask('GET', '/health/service/Web_App?passing')).body;
  expect(refusalsIn(await change({ put: [put(1, { name: 'other', consul })] }))).toEqual(['1 validation_error']);
  await change({ put: [put(1, { name: 'web-app', consul })] });
  const copy = { Service: { ID: 'Web_1', Service: 'Web_App', Tags: ['A=b'], Weights: { Passing: 3 } } };
  expect(await passing()).toMatchObject([copy]);
  await change({ put: [put(1, { name: 'web-app', consul, status: 'unhealthy' })] });
  expect(await passing()).toEqual([]);

  const removals = [
    () => ask('PUT', '/agent/service/deregister/Web_1'),
    () => ask('PUT', '/catalog/deregister', { Node: address, ServiceID: 'Web_1' }),
  ];
  for (const remove of removals) {
    expect(await remove()).toEqual({ code: 409, body: expect.stringContaining(name) });
    const own = { ID: 'Web_1', Name: 'Web_App', Address: address, Port: 81 };
    expect((await ask('PUT', '/agent/service/register', own)).code).toBe(200);
    expect(await passing()).toMatchObject([{ Service: { Port: 81 } }]);
    expect((await remove()).code).toBe(200);
    expect((await ask('GET', '/health/service/Web_App')).body).toMatchObject([copy]);
  }
});

const behind: SourceRecord = {
  ...{ name: 'prod-a', kind: 'consul', state: 'behind', instances: 3, synced_at: null, age: 16 },
  ...defaultSourceTimes,
};

test.each<[Partial<SourceRecord>, string[]]>([
  [{}, ['source-without-holder']],
  [{ holder: 'sync' }, ['source-behind']],
  [{ state: 'stale' }, ['source-stale']],
  [{ age: 15 }, []],
  [{ instances: 0 }, []],
  [{ state: 'current' }, []],
])('the status of a source with %j has the findings %j', (fields, codes) => {
  expect(sourceFindings([{ ...behind, ...fields }]).map(({ code }) => code)).toEqual(codes);
});

test('the gauges of a source disappear with it', async () => {
  const sources = [behind];
  const metrics = new PrometheusMetrics();
  metrics.watchSources(() => sources);
  const text = await metrics.render();
  expect(text).toContain('manifest_source_instances{source="prod-a"} 3');
  expect(text).toContain('manifest_source_age_seconds{source="prod-a"} 16');
  sources.pop();
  expect(await metrics.render()).not.toContain('prod-a');
});
