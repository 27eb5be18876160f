import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { adminToken, ask, type Secured, startSecured } from '../../security/secured.ts';

/** No check here is probed: the addresses are only names. */

let member: Secured;
let ofDb = '';

beforeAll(async () => {
  member = await startSecured();
  ofDb = await member.create('db', { write: ['db'] });
});

afterAll(() => member.stop());

const get = (path: string) => member.ask(ofDb, 'GET', `/v1/${path}`);
const read = async (path: string) => (await get(path)).body;
const put = (path: string, body?: unknown, token = adminToken) => member.ask(token, 'PUT', `/v1/${path}`, body);
const external = (Node: string, Service = 'db') => ({ Node, Address: 'db.test', Service: { Service, Port: 5432 } });
const check = { CheckID: 'alive', ServiceID: 'db', Status: 'warning', Definition: { TTL: '10m' } };
const done = { status: 200, body: true };

describe('catalog/register', () => {
  test('keeps the name of the node, within which ids are unique', async () => {
    for (const node of ['One', 'two']) expect(await put('catalog/register', external(node), ofDb)).toEqual(done);
    const { Node, Services } = await read('catalog/node/ONE');
    expect(Node).toMatchObject({ Node: 'One', Address: 'db.test' });
    expect(Services).toMatchObject({ db: { Address: 'db.test', Port: 5432 } });
    expect(Services.db).not.toHaveProperty('Node');
    expect(await read('catalog/nodes')).toHaveLength(2);
    expect(await put('catalog/deregister', { Node: 'one', ServiceID: 'db' }, ofDb)).toEqual(done);
    expect(await read('catalog/node/one')).toBeNull();
    expect(await read('catalog/service/db')).toMatchObject([{ Node: 'two' }]);
    const { changes } = (await member.member.registry.history({})).value;
    expect(changes.filter(({ actor }) => actor?.startsWith('db '))).toHaveLength(3);
  });

  test('the right to write a service does not suffice to change its node', async () => {
    const node = { Node: 'owned', Address: 'owned.test', NodeMeta: { team: 'data' } };
    const refused = { status: 403, body: expect.stringContaining('"manifest-agent"') };
    expect(await put('catalog/register', node, ofDb)).toEqual(refused);
    await put('catalog/register', node);
    expect(await put('catalog/register', { ...external('owned'), NodeMeta: { team: 'b' } }, ofDb)).toEqual(refused);
    expect(await put('catalog/register', external('owned'), ofDb)).toEqual(done);
    expect(await read('catalog/service/db?filter=Node==owned')).toMatchObject([{ ...node, ServiceAddress: 'db.test' }]);
    expect(await put('catalog/deregister', { Node: 'owned' }, ofDb)).toEqual(done);
    expect(await put('catalog/deregister', { Node: 'owned' }, ofDb)).toEqual(done);
    expect(await read('catalog/node-services/owned')).toMatchObject({ Node: { Node: 'owned' }, Services: [] });
  });

  test('a service without an address follows a node that is stored later, and one with an address stays', async () => {
    await put('catalog/register', external('moved'), ofDb);
    await put('catalog/register', { ...external('moved'), Service: { Service: 'mail', Address: 'db.test' } });
    await put('catalog/register', { Node: 'moved', Address: 'new.test' });
    const { Services } = await read('catalog/node/moved');
    expect(Services).toMatchObject({ db: { Address: 'new.test' }, mail: { Address: 'db.test' } });
  });

  test('takes weights of 0 as not set, unlike the endpoint of an agent', async () => {
    const Weights = { Passing: 0, Warning: 0 };
    await put('catalog/register', { ...external('light'), Service: { Service: 'light', Weights } });
    expect(await read('catalog/service/light')).toMatchObject([{ ServiceWeights: { Passing: 1, Warning: 1 } }]);
    expect((await put('agent/service/register', { Name: 'light', Weights })).status).toBe(400);
  });

  test('adds, keeps and removes checks', async () => {
    await put('catalog/register', external('checked'));
    expect(await put('catalog/register', { Node: 'checked', Check: check })).toEqual(done);
    await put('catalog/register', external('checked'));
    expect(await read('health/node/checked')).toMatchObject([
      { Node: 'checked', CheckID: 'serfHealth' },
      { Node: 'checked', CheckID: 'alive', Status: 'warning' },
    ]);
    expect(await put('catalog/deregister', { Node: 'checked', CheckID: 'alive' })).toEqual(done);
    expect(await read('health/node/checked')).toHaveLength(1);
  });

  test.each([
    [{ Node: 'a b' }, 400, 'Invalid Node'],
    [{ Address: '' }, 400, 'Must provide address'],
    [{ Servise: {} }, 400, 'unknown field "Servise"'],
    [{ Service: { Port: 1 } }, 400, 'Set Service.'],
    [{ Service: { Service: 'db', Check: { TTL: '1m' } } }, 400, 'beside Service'],
    [{ Service: null, Address: '', SkipNodeUpdate: true }, 400, 'Must provide address'],
    [{ Service: null, Checks: [check, check] }, 400, 'only one check'],
    [{ NodeMeta: { 'a b': '1' } }, 400, 'Invalid NodeMeta'],
    [{ Check: { ...check, ServiceID: '' } }, 400, 'no agent that could renew a TTL'],
    [{ Check: { ...check, ServiceID: 'other' } }, 400, 'ServiceID must be "db"'],
    [{ Check: { ...check, Definition: {} } }, 400, 'Set Definition'],
    [{ Datacenter: 'other' }, 500, 'No path to datacenter'],
    [{ Service: null, Address: '0.0.0.0' }, 400, 'Invalid node address'],
  ])('refuses %j', async (fields, status, text) => {
    const response = await put('catalog/register', { ...external('refused'), ...fields });
    expect(response).toEqual({ status, body: expect.stringContaining(text) });
    expect(await read('catalog/node/refused')).toBeNull();
  });
});

describe('catalog/deregister', () => {
  test('removes a whole node only if the token may change all its services', async () => {
    for (const service of ['db', 'mail']) await put('catalog/register', external('shared', service));
    expect((await put('catalog/register', external('shared', 'mail'), ofDb)).status).toBe(403);
    expect((await put('catalog/deregister', { Node: 'shared' }, ofDb)).status).toBe(403);
    expect(Object.keys((await read('catalog/node/shared')).Services)).toEqual(['db', 'mail']);
    expect(await put('catalog/deregister', { Node: 'shared' })).toEqual(done);
    expect(await read('health/node/shared')).toEqual([]);
  });

  test('refuses an instance of the native API', async () => {
    const native = { name: 'native', id: 'n1', version: '1.0.0', interfaces: { REST: 'http://native.test:80' } };
    await member.ask(adminToken, 'POST', '/v1/services', native);
    const response = await put('catalog/deregister', { Node: 'native.test' });
    expect(response).toEqual({ status: 400, body: expect.stringContaining('chora-manifest deregister') });
  });
});

test('a node shows instances of several agents that have the same id, and removes them', async () => {
  for (const agent of ['a', 'b'])
    await put(`agent/service/register?agent=${agent}`, { Name: 'db', Address: 'vip.test' });
  expect(Object.keys((await read('catalog/node/vip.test')).Services)).toEqual(['db', 'db:2']);
  await put('catalog/deregister', { Node: 'vip.test', ServiceID: 'db' });
  expect(await read('catalog/node/vip.test')).toBeNull();
});

test.each(['catalog', 'health'])('%s/node blocks until the node changes', async (area) => {
  await put('catalog/register', external(area), ofDb);
  const path = `${area}/node/${area}`;
  const [{ ModifyIndex }] = await read(`catalog/service/db?filter=Node==${area}`);
  const held = read(`${path}?index=${ModifyIndex}`);
  // A later query has waited and ended meanwhile.
  await read(`${path}?index=${ModifyIndex}&wait=50ms`);
  await put('catalog/deregister', { Node: area });
  expect(await held).toEqual(area === 'catalog' ? null : []);
});

test('catalog/service keeps blocking while only a check changes', async () => {
  const service = { Name: 'quiet', Check: { TTL: '10m' } };
  await put('agent/service/register', service);
  const [{ ModifyIndex }] = await read('catalog/service/quiet');
  const [catalog, health] = ['catalog', 'health'].map((area) => read(`${area}/service/quiet?index=${ModifyIndex}`));
  await read(`catalog/service/quiet?index=${ModifyIndex}&wait=50ms`);
  await put('agent/check/pass/service:quiet');
  await health;
  await put('agent/service/register', { ...service, Port: 2 });
  expect(await catalog).toMatchObject([{ ServicePort: 2 }]);
});

test("agent/health/service responds with the worst status of the agent's instances", async () => {
  const health = (path: string) => get(`agent/health/service/${path}?format=text`);
  await put('agent/service/register', { Name: 'web', ID: 'w1' });
  await put('agent/service/register?agent=other', { Name: 'web', Check: { TTL: '10m' } });
  expect(await health('name/web')).toEqual({ status: 200, body: 'passing' });
  await put('agent/service/register', { Name: 'web', ID: 'w2', Check: { TTL: '10m', Status: 'warning' } });
  expect(await health('name/web')).toEqual({ status: 429, body: 'warning' });
  await put('agent/check/fail/service:w2');
  expect(await health('id/w2')).toEqual({ status: 503, body: 'critical' });
  await put('agent/service/maintenance/w1?enable=true');
  const url = `${member.url}/v1/agent/health/service/name/web`;
  expect(await ask(url, ofDb, 'GET', undefined, { accept: 'text/plain' })).toEqual({
    status: 503,
    body: 'maintenance',
  });
  expect(await get('agent/health/service/name/WEB')).toEqual({ status: 404, body: [] });
  expect((await health('id/%E2%82%AC%0A')).status).toBe(404);
});
