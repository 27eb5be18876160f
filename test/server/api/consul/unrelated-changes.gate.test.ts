import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { RowReader } from '../../../../src/state/registry/catalog/rows.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { sendRaw } from './key-requests.ts';

let registry: TestRegistry;
let changes = 0;

const get = (path: string) => sendRaw(registry.url, 'GET', path);

async function put(path: string, body?: object): Promise<string> {
  const { status, text } = await sendRaw(registry.url, 'PUT', path, body && JSON.stringify(body));
  expect(status, text).toBe(200);
  return text;
}

const register = (Node: string, Service: string, more: object = {}, Port = 80) =>
  put('catalog/register', { Node, Address: '10.0.0.1', Service: { Service, Port }, ...more });

const changeOther = () => register('other-0', 'other', {}, 1_000 + ++changes);
const createSession = async (Node: string): Promise<string> =>
  JSON.parse(await put('session/create', { Node, TTL: '10m' })).ID;

/** Starts a blocking query, and returns when a later one has waited and ended meanwhile. */
async function hold(path: string) {
  const query = `${path}${path.includes('?') ? '&' : '?'}index=${(await get(path)).headers['x-consul-index']}`;
  const held = get(query);
  await get(`${query}&wait=50ms`);
  return { held };
}

beforeAll(async () => {
  registry = await startTestRegistry();
  await register('db-1', 'db');
  await Promise.all(Array.from({ length: 100 }, (_, at) => register(`other-${at}`, 'other')));
  await Promise.all(Array.from({ length: 100 }, (_, at) => register('crowded', `job-${at}`)));
});

afterAll(() => registry.close());

/** A new TTL check is critical. */
const registerAt = (Address: string, Name: string) =>
  put('agent/service/register', { Name, Address, Check: { TTL: '10m' } });

test.each<[path: string, shown: string, change: () => Promise<unknown>]>([
  ['catalog/node/db-1', 'cache', () => register('DB-1', 'cache')],
  ['catalog/node-services/db-2', 'db-2', () => register('db-2', 'cache')],
  ['health/node/10.0.0.7', 'disk', () => registerAt('10.0.0.7', 'disk')],
  ['health/state/critical', 'memory', () => registerAt('10.0.0.6', 'memory')],
  ['catalog/nodes', 'db-4', () => register('db-4', 'db')],
  ['catalog/nodes?node-meta=rack:1', 'db-5', () => register('db-5', 'db', { NodeMeta: { rack: '1' } })],
  ['catalog/node/10.0.0.9', 'mail', () => registerAt('10.0.0.9', 'mail')],
])('a blocking query of %s waits through the changes of other nodes', async (path, shown, change) => {
  const { held } = await hold(path);
  await changeOther();
  await get(path);
  await change();
  expect((await held).text).toContain(shown);
});

test('a blocking query of a node returns when a weight at another node changes the weights that it shows', async () => {
  await register('db-6', 'weighted');
  await put('agent/service/register', { Name: 'weighted', Address: '10.0.0.8' });
  const { held } = await hold('catalog/node/db-6');
  const instances: { id: string; interfaces: { TCP: string } }[] = JSON.parse(
    (await get('services/weighted/instances')).text,
  );
  const id = instances.find(({ interfaces }) => interfaces.TCP.startsWith('10.0.0.8'))?.id;
  const json = { 'content-type': 'application/json' };
  await sendRaw(registry.url, 'PATCH', `services/weighted/${id}/maintenance`, '{"weight":10}', json);
  expect(JSON.parse((await held).text).Services.weighted.Weights.Passing).toBe(10);
});

test('a blocking query of a node returns when the first usual weight at another node changes the scale', async () => {
  await put('agent/service/register', { Name: 'scaled', Address: '10.0.0.11' });
  const [{ id }] = JSON.parse((await get('services/scaled/instances')).text);
  const json = { 'content-type': 'application/json' };
  await sendRaw(registry.url, 'PATCH', `services/scaled/${id}/maintenance`, '{"weight":333}', json);
  const { held } = await hold('catalog/node/10.0.0.11');
  await register('db-7', 'scaled');
  // The usual weight stays whole as 76, and 333 becomes 3.33 times that.
  expect(JSON.parse((await held).text).Services.scaled.Weights.Passing).toBe(253);
});

test('a blocking query of a session or of the sessions of a node waits through other sessions', async () => {
  const id = await createSession('other-1');
  const queries = [await hold(`session/info/${id}`), await hold('session/node/OTHER-1')];
  await createSession('other-2');
  await put(`session/destroy/${id}`);
  for (const { held } of queries) expect((await held).text).toBe('[]');
});

test.each([
  'catalog/node/db-1',
  'catalog/node/unknown',
  'health/node/db-1',
  'health/state/critical',
  'health/state/any?filter=Node%3D%3Dabsent',
  'catalog/nodes',
  'catalog/services',
])('a read of %s looks at few rows after a change of another node', async (path) => {
  await get(path);
  await changeOther();
  const rowsRead = vi.spyOn(RowReader.prototype, 'at');
  onTestFinished(() => rowsRead.mockRestore());
  expect((await get(path)).status).toBe(200);
  expect(rowsRead.mock.calls.length).toBeLessThan(30);
});

test.each(['health/state/critical', 'health/state/any', 'catalog/nodes', 'catalog/services'])(
  'a read of %s looks at few rows after a change of one instance of a crowded node',
  async (path) => {
    await get(path);
    await register('crowded', 'job-50', {}, 1_000 + ++changes);
    const rowsRead = vi.spyOn(RowReader.prototype, 'at');
    onTestFinished(() => rowsRead.mockRestore());
    expect((await get(path)).status).toBe(200);
    expect(rowsRead.mock.calls.length).toBeLessThan(30);
  },
);

test('a crowded node is listed once, also after its first instance has gone or has come back', async () => {
  const add = (at: number) => put('agent/service/register', { Name: `task-${at}`, Address: '10.0.0.50' });
  const listed = async () =>
    JSON.parse((await get('health/state/any')).text).filter(({ Node }: { Node: string }) => Node === '10.0.0.50');
  await add(0);
  await Promise.all(Array.from({ length: 70 }, (_, at) => add(1 + at)));
  expect(await listed()).toMatchObject([{ CheckID: 'serfHealth' }]);
  await put('agent/service/deregister/task-0');
  expect(await listed()).toMatchObject([{ CheckID: 'serfHealth' }]);
  await add(0);
  expect(await listed()).toMatchObject([{ CheckID: 'serfHealth' }]);
});
