import { expect, onTestFinished, test, vi } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { fetchByName, ManifestClient } from '../../../src/client/index.ts';
import { serviceHeader } from '../../../src/shared/model/served-as.ts';
import { servedAsKey } from '../../../src/shared/replicated/drains/served-mark.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { billing, type Handler, listening, post, replaceFirst, textOf } from './billing.ts';

/** Redirects to the parameter `to`, or else responds with what it has received. */
const redirecting: Handler = (response, { url = '', headers }) => {
  const query = new URL(url, 'http://any').searchParams;
  const location = query.get('to');
  if (location === null) response.end(`${url} ${headers.authorization} ${headers[serviceHeader]}`);
  else response.writeHead(Number(query.get('status') ?? 302), { location }).end();
};

const via = (to: string, status = 302) => `http://billing/a/b?${new URLSearchParams({ to, status: String(status) })}`;

async function belowBasePath() {
  const setup = await billing('closed');
  const origin = await listening(redirecting, setup.seen, 'first');
  await replaceFirst(setup.client, `${origin}/base`, { [servedAsKey]: 'billing' });
  await setup.add('archive-1', redirecting, { name: 'archive' });
  return { ...setup, origin };
}

test('a GET follows redirects, and keeps its credentials only within its service', async () => {
  const { call, origin } = await belowBasePath();
  const outside = await listening(redirecting);
  const expected = {
    c: '/base/a/c key billing',
    [`${origin}/base/c?d`]: '/base/c?d key billing',
    '/beside': '/beside key undefined',
    'http://archive/c': '/c undefined undefined',
    [`${outside}/c`]: '/c undefined undefined',
    [`${outside}/?to=http://billing/c`]: '/base/c undefined billing',
  };
  for (const [to, text] of Object.entries(expected)) {
    const response = await call(via(to), { headers: { authorization: 'key' } });
    expect([to, response.redirected, await response.text()]).toEqual([to, true, text]);
  }
});

test('a redirect whose target fails does not count against the instance', async () => {
  const { call, seen } = await belowBasePath();
  await expect(call(via(await listening('closed')))).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
  await expect(call(via('http://unknown/'))).rejects.toMatchObject({ code: 'service_not_found' });
  await expect(call(via('https://archive/'))).rejects.toMatchObject({ code: 'invalid_parameter' });
  await expect(call(via('data:,text'))).rejects.toThrow('fetch failed');
  await expect(call(via('c'), { redirect: 'error' })).rejects.toThrow('fetch failed');
  expect(seen).toMatchObject(Array(5).fill({ id: 'first' }));
});

test('a call follows at most 20 redirects', async () => {
  const { call, seen } = await billing((response) => response.writeHead(307, { location: '/' }).end());
  await expect(call('http://billing/')).rejects.toMatchObject({ cause: { message: 'redirect count exceeded' } });
  expect(seen).toHaveLength(21);
});

test('a returned Location has the name of the service if it lies below the address of the instance', async () => {
  const { call, origin } = await belowBasePath();
  const locations = [
    await call(via('/base/7?x#y', 201), post),
    await call(via(`${origin}/base`, 307), post),
    await call(via('/basement'), { redirect: 'manual' }),
  ].map((response) => response.clone().headers.get('location'));
  expect(locations).toEqual(['http://billing/7?x#y', 'http://billing/', `${origin}/basement`]);
});

test('a relative Location stays as it is if it means the same for the service, so that a gateway can pass it on', async () => {
  const { call } = await billing(redirecting);
  for (const to of ['/home', 'c?d']) expect((await call(via(to, 303), post)).headers.get('location')).toBe(to);
});

test.each([301, 302, 303, 307, 308])(
  'a POST with an Idempotency-Key follows a %i as the ordinary fetch does',
  async (status) => {
    const { call, seen } = await billing((response, request) =>
      request.url === '/c' ? response.end(request.method) : redirecting(response, request),
    );
    const init = { method: 'POST', body: 'paid', headers: { 'idempotency-key': '1', 'content-type': 'text/x' } };
    const byName = [await textOf(call(via('/c', status), init)), seen.at(-1)];
    const direct: object[] = [];
    const origin = await listening(
      (response, request) => (request.url === '/c' ? response.end(request.method) : redirecting(response, request)),
      direct,
      'first',
    );
    expect(byName).toEqual([
      await textOf(fetch(via('/c', status).replace('http://billing', origin), init)),
      direct.at(-1),
    ]);
  },
);

test("an instance's address is a URL of its service, unless another service has it too", async () => {
  const { client, call, origin } = await belowBasePath();
  const link = `${origin}/base/items?page=2`;
  await textOf(call('http://billing/'));
  expect(await textOf(call(link))).toBe('/base/items?page=2 undefined billing');
  await expect(call(`${origin}/beside`)).rejects.toMatchObject({ code: 'service_not_found' });
  await client.register({ name: 'reports', version: '1.0.0', interfaces: { REST: `${origin}/base` } });
  await textOf(call('http://reports/'));
  await expect(call(link)).rejects.toThrow('both have the address');
});

test('a redirect reaches the instance that it means, and keeps the credentials at a sibling', async () => {
  const { client, add } = await billing('closed');
  const origins: string[] = [];
  for (const id of ['0', '1', '2']) {
    const origin = await listening((response, { url, headers }) => {
      const location = { '/own': `${origin}/result`, '/relative': 'result', '/shard': `${origins[0]}/result` }[
        url ?? ''
      ];
      if (location) response.writeHead(303, { location: `${location}?from=${id}` }).end();
      else response.end(`${url} at ${id} with ${headers.authorization}`);
    });
    origins.push(origin);
    await add(id, 'closed', { name: 'reports', interfaces: { REST: origin } });
  }
  const call = fetchByName(client);
  for (const path of ['own', 'relative', 'shard']) {
    const texts: string[] = [];
    for (const _ of origins)
      texts.push(await textOf(call(`http://reports/${path}`, { headers: { authorization: 'key' } })));
    expect(texts.sort()).toEqual([0, 1, 2].map((id) => `/result?from=${id} at ${path === 'shard' ? 0 : id} with key`));
  }
  const location = (await call('http://reports/own', post)).headers.get('location') ?? '';
  for (const _ of origins) expect(await textOf(call(location))).toContain(` at ${location.at(-1)} `);
});

test('a link to an instance that refuses connections or has gone continues by name', async () => {
  const { client, call } = await billing('closed');
  const link = `${(await client.getInstances('billing', { instance_id: 'first' }))[0]?.interfaces.REST}/page/2`;
  await textOf(call('http://billing/'));
  expect(await textOf(call(link, post))).toBe('second');
  const follow = vi.spyOn(client, 'follow');
  const other = fetchByName(client, { filters: { billing: { version: '>0' } } });
  await textOf(other('http://billing/'));
  await client.deregister({ name: 'billing', id: 'first' });
  await vi.waitFor(() => expect(follow.mock.results[0]?.value.size).toBe(1), patienceMs);
  expect(await textOf(other(link, post))).toBe('second');
});

/** Two instances answer a POST with a redirect to their own address, and other requests with their id. */
async function reports() {
  const { client, add } = await billing('closed');
  const statuses: Record<string, number> = {};
  for (const id of ['a', 'b'])
    await add(
      id,
      (response, { method, headers }) =>
        response
          .writeHead(method === 'POST' ? 303 : (statuses[id] ?? 200), { location: `http://${headers.host}/home`, id })
          .end(id),
      { name: 'reports' },
    );
  const call = fetchByName(client);
  const { headers } = await call('http://reports/', post);
  const follow = () => textOf(call(headers.get('location') ?? ''));
  const reached = async () => new Set([await follow(), await follow(), await follow(), await follow()]);
  return { statuses, id: headers.get('id') ?? '', follow, reached };
}

test('a returned redirect reaches its instance for a minute, but calls at the same time are balanced', async () => {
  const { id, follow, reached } = await reports();
  expect(await reached()).toEqual(new Set(id));
  expect(new Set(await Promise.all([follow(), follow(), follow()])).size).toBe(2);
  const later = vi.spyOn(systemFacilities, 'monotonicMs').mockReturnValue(systemFacilities.monotonicMs() + 60_000);
  onTestFinished(() => later.mockRestore());
  expect((await reached()).size).toBe(2);
});

test('a returned redirect leaves an instance that fails, and goes back if the other one lacks the page', async () => {
  const { statuses, id, reached } = await reports();
  const other = id === 'a' ? 'b' : 'a';
  statuses[id] = 503;
  expect(await reached()).toEqual(new Set(other));
  statuses[other] = 404;
  expect(await reached()).toEqual(new Set(id));
});

test('a drained instance gets its links, although another instance would answer 200', async () => {
  const { client, add } = await billing('closed');
  const REST = await listening((response, { method }) =>
    response.writeHead(method === 'POST' ? 202 : 200, { location: '/jobs/7' }).end('owner'),
  );
  await add('owner', 'closed', { name: 'jobs', interfaces: { REST } });
  const call = fetchByName(client);
  const accepted = await call('http://jobs/', post);
  await add('other', (response) => response.end('pending'), { name: 'jobs' });
  await client.setMaintenance({ name: 'jobs', id: 'owner', draining: true });
  const readTwice = async () => [await textOf(call('http://jobs/')), await textOf(call('http://jobs/'))];
  await expect.poll(readTwice).toEqual(['pending', 'pending']);
  expect(await textOf(call(`${REST}/page/2`))).toBe('owner');
  expect(await textOf(call(new URL(accepted.headers.get('location') ?? '', accepted.url)))).toBe('owner');
});

test('a redirect to the drained owner of a shard reaches that owner', async () => {
  const { client, add } = await billing('closed');
  const REST = await listening((response) => response.end('owner'));
  await add('owner', 'closed', { name: 'shards', interfaces: { REST } });
  await add('replica', (response) => response.writeHead(307, { location: `${REST}/7` }).end(), { name: 'shards' });
  await client.setMaintenance({ name: 'shards', id: 'owner', draining: true });
  expect(await textOf(fetchByName(client)('http://shards/7'))).toBe('owner');
});

test('a redirect to the address of an instance that has gone continues by name only within its service', async () => {
  const { client, call, add } = await billing(redirecting);
  const taken = await listening((response) => response.end('new owner'));
  const gone = await listening('closed');
  await add('old', 'closed', { name: 'archive', interfaces: { REST: taken } });
  await add('old', 'closed', { interfaces: { REST: gone } });
  const follow = vi.spyOn(client, 'follow');
  for (const name of ['archive', 'billing']) await textOf(call(`http://${name}/`));
  await add('kept', (response) => response.end('archive'), { name: 'archive' });
  for (const name of ['archive', 'billing']) await client.deregister({ name, id: 'old' });
  const ids = () => follow.mock.results.flatMap(({ value }) => value.all().map(({ id }: { id: string }) => id));
  await vi.waitFor(() => expect(ids()).not.toContain('old'), patienceMs);
  expect(await textOf(call(via(`${taken}/x`)))).toBe('new owner');
  expect(await textOf(call(via(`${gone}/x`)))).toMatch(/^\/x /);
});

test.each([
  ['only this caller', false],
  ['another caller too', true],
])('a redirect reaches a sibling outside the filter if %s calls the service', async (_title, isShared) => {
  const { client, add } = await billing(redirecting);
  const sibling = await listening((response, { headers }) => response.end(`sibling with ${headers.authorization}`));
  const dead = await listening('closed');
  for (const [id, REST] of Object.entries({ sibling, dead }))
    await add(id, 'closed', { version: '2.0.0', interfaces: { REST } });
  if (isShared) await textOf(fetchByName(client)('http://billing/'));
  const call = fetchByName(client, { filters: { billing: { version: '^1' } } });
  expect(await textOf(call(via(`${sibling}/x`), { headers: { authorization: 'key' } }))).toBe('sibling with key');
  expect(await textOf(call(`${sibling}/x`))).toBe('sibling with undefined');
  for (const url of [via(`${dead}/x`), 'http://billing/x', 'http://billing/x'])
    expect(await textOf(call(url))).toMatch(/^\/x /);
});

test("a filtered caller's redirect to another host works while the registry does not answer", async () => {
  const { client } = await billing(redirecting);
  const call = fetchByName(client, { filters: { billing: { version: '^1' } } });
  await textOf(call('http://billing/'));
  vi.spyOn(client.calls, 'watch').mockImplementation(async function* () {
    yield await new Promise<never>(() => {});
  });
  const outside = await listening((response) => response.end('outside'));
  for (let count = 0; count < 2; count++) expect(await textOf(call(via(outside)))).toBe('outside');
});

test('encoded dots stay below the base path', async () => {
  const { call } = await belowBasePath();
  expect(await textOf(call('http://billing/a/%2e%2e/%2E./admin'))).toMatch(/^\/base\/admin /);
});

test('as the global fetch, it calls services by name, and leaves other hosts to the earlier fetch', async () => {
  const { call } = await billing((response) => response.end('first'));
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal('fetch', call);
  expect(await textOf(fetch('http://billing/'))).toBe('first');
  expect(await textOf(fetch(await listening((response) => response.end('outside'))))).toBe('outside');
  vi.stubGlobal('fetch', (url: string, init: RequestInit) => call(url, { ...init }));
  expect(await textOf(fetch('http://billing/'))).toBe('first');
});

test('calls stay in their environment, and a refusal names the environments that have the service', async () => {
  const { registry, client, add } = await billing('closed');
  for (const environment of ['staging', 'production'])
    await add(environment, (response) => response.end(environment), { name: 'mixed', metadata: { environment } });
  using staging = new ManifestClient(registry.url, { environment: 'staging' });
  using development = new ManifestClient(registry.url, { environment: 'development' });
  for (let round = 0; round < 2; round++) {
    expect(await textOf(fetchByName(staging)('http://mixed/'))).toBe('staging');
    expect(await textOf(fetchByName(client)('http://mixed/'))).toBe('production');
  }
  await expect(fetchByName(development)('http://mixed/')).rejects.toThrow(
    /has instances in production and staging, but a caller in development.*manifest_shared/,
  );
});
