import { expect, test, vi } from 'vitest';
import { fetchByName } from '../../../src/client/index.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { useIdleClock } from '../idle-clock.ts';
import { billing, type Handler, listening, post, reportingClient, textOf } from './billing.ts';

useIdleClock();

test.each(['options', 'a Request'])('a POST given as %s continues after a refused connection', async (form) => {
  const { call, seen } = await billing('closed');
  const url = 'http://billing/a%2Fb?c=d';
  expect(await textOf(form === 'options' ? call(url, post) : call(new Request(url, post)))).toBe('second');
  expect(seen).toEqual([{ id: 'second', url: '/a%2Fb?c=d', body: '{}', type: 'application/json' }]);
});

test('after a broken connection, a POST is repeated only with an idempotency key', async () => {
  const { call, seen } = await billing((response) => response.destroy());
  await expect(call('http://billing/', post)).rejects.toThrow('fetch failed');
  expect(seen).toHaveLength(1);
  expect(await textOf(call('http://billing/', { ...post, headers: [['Idempotency-Key', '7']] }))).toBe('second');
});

test.each(['options', 'a Request'])('a stream given as %s is sent only once', async (form) => {
  const { call, seen } = await billing((response) => response.writeHead(503).end());
  const init = {
    method: 'POST',
    body: new Blob(['x']).stream(),
    duplex: 'half',
    headers: { 'idempotency-key': '7' },
  } as RequestInit;
  const response = await (form === 'options'
    ? call('http://billing/', init)
    : call(new Request('http://billing/', init)));
  expect(response.status).toBe(503);
  expect(seen).toMatchObject([{ id: 'first', body: 'x' }]);
});

test('the caller gets the redirect of a POST', async () => {
  const location = await listening('closed');
  const { call, seen } = await billing((response) => response.writeHead(303, { location }).end());
  expect((await call('http://billing/', post)).status).toBe(303);
  expect(seen).toHaveLength(1);
});

test('the time limit of an attempt moves a GET away from a hanging instance', async () => {
  const { client } = await billing(() => {});
  const call = fetchByName(client, { zone: 'first', attemptTimeoutMs: 1_500 });
  const [got, posted] = await Promise.allSettled([textOf(call('http://billing/')), call('http://billing/', post)]);
  expect([got, posted]).toMatchObject([{ value: 'second' }, { reason: { name: 'TimeoutError' } }]);
});

test("the caller's signal ends the reading of a body, also beside a time limit", async () => {
  const { client } = await billing((response) => response.write('begun'));
  const caller = new AbortController();
  const response = await fetchByName(client, { zone: 'first', attemptTimeoutMs: patienceMs })('http://billing/', {
    signal: caller.signal,
  });
  const reading = response.text();
  caller.abort();
  await expect(reading).rejects.toMatchObject({ name: 'AbortError' });
});

test("the caller's aborts and mistakes neither repeat a call nor pause an instance", async () => {
  let caller = new AbortController();
  const { call, seen } = await billing((response, { url }) =>
    url === '/abort' ? caller.abort() : response.end('first'),
  );
  for (let round = 0; round < 3; round++) {
    caller = new AbortController();
    await expect(call('http://billing/abort', { signal: caller.signal })).rejects.toMatchObject({ name: 'AbortError' });
    await expect(call('http://billing/', { body: 'x' })).rejects.toThrow('cannot have body');
  }
  expect(await textOf(call('http://billing/'))).toBe('first');
  expect(seen).toHaveLength(4);
});

test('a session stays with the instance that has issued it', async () => {
  const { client } = await billing((response) => response.setHeader('Mcp-Session-Id', 's').end('first'));
  const call = fetchByName(client);
  const twice = async (headers = {}) =>
    [await textOf(call('http://billing/', { headers })), await textOf(call('http://billing/', { headers }))].sort();
  expect(await twice()).toEqual(['first', 'second']);
  expect(await twice({ 'Mcp-Session-Id': 's' })).toEqual(['first', 'first']);
});

test('filters limit the instances, and calls go on without the registry', async () => {
  const { registry, client } = await billing((response) => response.end('first'));
  const call = fetchByName(client, { zone: 'first', filters: { billing: { version: '^2' } } });
  expect(await textOf(call('http://billing/'))).toBe('second');
  await registry.close();
  expect(await textOf(call('http://billing/'))).toBe('second');
});

test('an unknown name is an error until its service registers', async () => {
  const { call, add } = await billing('closed');
  for (const url of ['http://shop/', 'http://127.0.0.1/'])
    await expect(call(url)).rejects.toMatchObject({ code: 'service_not_found' });
  await add('shop-1', (response) => response.end('shop'), { name: 'shop' });
  expect(await vi.waitFor(() => textOf(call('http://shop/')), patienceMs)).toBe('shop');
});

test('a scheme, a port or an option that would have no effect is refused', async () => {
  const { client, call } = await billing('closed');
  for (const url of ['https://billing/', 'http://billing:8080/'])
    await expect(call(url)).rejects.toThrow('Begin the URL with http://billing/');
  expect(() => fetchByName(client, { timeoutMs: 5 } as object)).toThrow('attemptTimeoutMs');
  expect(() => fetchByName(client.follow(), { filters: {} })).toThrow('pass the client');
});

test.each<[string, Handler | 'closed']>([
  ['connection', 'closed'],
  ['503', (response) => response.writeHead(503).end()],
  ['timeout', () => {}],
])('a hidden failure of the kind %s is reported in the name of the registered instance', async (failure, handler) => {
  const { client, reports } = reportingClient((await billing(handler)).registry.url);
  const caller = { name: 'shop', id: 'shop-1' };
  await client.register({ ...caller, version: '1.0.0', interfaces: { CLI: 'shop' } });
  const attemptTimeoutMs = failure === 'timeout' ? 200 : undefined;
  const calls = ([undefined, undefined, false] as const).map((reportAs) =>
    fetchByName(client, { zone: 'first', attemptTimeoutMs, reportAs })('http://billing/'),
  );
  await Promise.allSettled(calls);
  const instances = [
    { id: 'first', calls: 2, failures: 2, failure },
    { id: 'second', calls: 2 },
  ];
  expect(await reports()).toMatchObject([{ caller, instances }]);
});

test('a named caller with a view reports its own deadline as a timeout, and no other cancellation', async () => {
  let arrived = () => {};
  const { client, reports } = reportingClient((await billing(() => arrived())).registry.url);
  const view = client.follow();
  await view.ready();
  expect(() => fetchByName(view, { reportAs: 'My Shop' })).toThrow('reportAs must be');
  const call = fetchByName(view, { zone: 'first', reportAs: 'portal' });
  for (const name of ['TimeoutError', 'AbortError']) {
    const end = new AbortController();
    arrived = () => end.abort(new DOMException('Ended.', name));
    await expect(call('http://billing/', { signal: end.signal })).rejects.toThrow('Ended.');
  }
  expect(await reports()).toMatchObject([
    { caller: { name: 'portal' }, instances: [{ calls: 1, failure: 'timeout' }] },
  ]);
});
