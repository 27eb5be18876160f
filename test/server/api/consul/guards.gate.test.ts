import { afterAll, beforeAll, expect, test } from 'vitest';
import type { CompatOptions } from '../../../../src/server/api/api-options.ts';
import { consulRoutes } from '../../../../src/server/api/consul/routes.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { sendRaw, transactionOf } from './key-requests.ts';

let registry: TestRegistry;

const send = (method: string, path: string, body?: unknown, headers?: Record<string, string>) =>
  sendRaw(registry.url, method, path, typeof body === 'object' ? JSON.stringify(body) : (body as string), headers);
const stored = () =>
  Promise.all(['kv/?recurse', 'catalog/services', 'session/list'].map(async (path) => (await send('GET', path)).text));
let before: string[];

beforeAll(async () => {
  registry = await startTestRegistry();
  await send('PUT', 'kv/db/url', 'production');
  before = await stored();
});

afterAll(() => registry.close());

/** The routes that only refuse have the same function as their hook and as their handler. */
const served = consulRoutes({ datacenter: 'dc1' } as CompatOptions)
  .filter(({ prepare, handle }) => prepare !== handle)
  .map(({ endpoint }) => [endpoint.method, endpoint.path.slice(1).replace(/\*|\{name\}/, 'db')] as const);

const otherNamespace = { status: 400, text: expect.stringContaining('no namespaces or partitions') };
const unnormalized = { status: 400, text: expect.stringContaining('Nothing was changed, because the path has') };

test('every route refuses another namespace or partition in a parameter or a header', async () => {
  expect(served.length).toBeGreaterThan(40);
  for (const [method, path] of served) {
    for (const query of ['ns=staging', 'ns=default&ns=*', 'namespace=staging', 'partition=eu']) {
      expect(await send(method, `${path}?${query}`), `${method} ${path}?${query}`).toMatchObject(otherNamespace);
    }
    for (const header of ['X-Consul-Namespace', 'X-Consul-Partition']) {
      const headers = { [header]: 'staging', connection: 'keep-alive' };
      expect(await send(method, path, '', headers), `${method} ${path} ${header}`).toMatchObject(otherNamespace);
    }
  }
  expect(await stored()).toEqual(before);
});

test.each(['Namespace', 'partition'])('every body refuses another %s', async (field) => {
  const other = { [field]: 'staging' };
  const node = { Node: 'n', Address: 'db.test', Service: { Service: 'db' } };
  const bodies: [string, unknown][] = [
    ['agent/service/register', { Name: 'db', ...other }],
    ['agent/check/register', { Name: 'c', ServiceID: 'db', TTL: '1m', ...other }],
    ['catalog/register', { ...node, ...other }],
    ['catalog/register', { ...node, Service: { Service: 'db', ...other } }],
    ['catalog/register', { ...node, Checks: [{ Name: 'c', ServiceID: 'db', ...other }] }],
    ['catalog/deregister', { Node: 'n', ...other }],
    ['session/create', { TTL: '1m', ...other }],
    ['session/create', { TTL: '1m', ServiceChecks: [{ ID: 'c', ...other }] }],
    ['txn', transactionOf({ Verb: 'delete', Key: 'db/url', ...other })],
  ];
  for (const [path, body] of bodies) {
    expect(await send('PUT', path, body), JSON.stringify(body)).toMatchObject(otherNamespace);
  }
  expect(await stored()).toEqual(before);
});

test('the default namespace and partition can be named', async () => {
  const response = await send('GET', 'kv/db/url?raw&ns=default&partition=', '', { 'x-consul-partition': 'default' });
  expect(response).toMatchObject({ status: 200, text: 'production' });
});

test('every write refuses a path that is not normalized', async () => {
  for (const [method, path] of served.filter(([method]) => method !== 'GET')) {
    for (const sent of [`/${path}`, `./${path}`, `${path}//`, `${path}//url`, `${path}/x/../url`, `${path}/.`]) {
      expect(await send(method, sent), `${method} ${sent}`).toMatchObject(unnormalized);
    }
  }
  for (const path of ['kv/db//?recurse', 'kv/db%2F%2Furl', 'kv/db/%2e/url']) {
    expect(await send('DELETE', path), path).toMatchObject(unnormalized);
  }
  expect(await stored()).toEqual(before);
});

test('an id with two slashes works while a service has it', async () => {
  await send('PUT', 'agent/service/register', { Name: 'db', ID: 'tcp://db' });
  expect((await send('PUT', 'agent/service/deregister/tcp://db')).status).toBe(200);
  expect(await send('PUT', 'agent/service/deregister/tcp://db')).toMatchObject(unnormalized);
  expect(await stored()).toEqual(before);
});

test.each(['config', 'namespace', 'namespace/a', 'partitions', 'peerings'])('PUT %s gets 501', async (path) => {
  expect((await send('PUT', path, {})).status).toBe(501);
});

test('every route refuses a peer or a sameness group, unless its name is empty', async () => {
  const refusal = { status: 400, text: expect.stringContaining('no cluster peering') };
  for (const [method, path] of served) {
    for (const name of ['peer', 'sameness-group'])
      expect(await send(method, `${path}?${name}=eu`), path).toMatchObject(refusal);
  }
  expect((await send('GET', 'health/service/db?peer=')).status).toBe(200);
});

test.each([
  ['//v1/kv/db/url?raw', '/v1/kv/db/url?raw'],
  ['/v1//catalog/services', '/v1/catalog/services'],
  ['/v1/health/service//db?passing', '/v1/health/service/db?passing'],
])('a read of %s is redirected', async (path, location) => {
  const { status, headers } = await fetch(registry.url + path, { redirect: 'manual' });
  expect([status, headers.get('location')]).toEqual([301, location]);
});
