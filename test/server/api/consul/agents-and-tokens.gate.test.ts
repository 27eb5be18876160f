import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ask, type Secured, startSecured } from '../../security/secured.ts';

/** No check here is probed: the addresses are only names. */

let member: Secured;
let [ofWeb, ofShop] = ['', ''];

beforeAll(async () => {
  member = await startSecured({ 'trusted-proxies': '127.0.0.1' });
  ofWeb = await member.create('web', { write: ['web'] });
  ofShop = await member.create('shop', { write: ['shop'] });
});

afterAll(() => member.stop());

const agentAt =
  (address: string, token = ofWeb, { url } = member) =>
  (path: string, body?: unknown) =>
    ask(`${url}/v1/agent/${path}`, token, path.includes('/') ? 'PUT' : 'GET', body, { 'x-forwarded-for': address });

const read = async (path: string) => (await member.ask(ofWeb, 'GET', `/v1/${path}`)).body;

test('a token is accepted in three places, and is not logged', async () => {
  const statuses = (method: string, path: string, token: string) =>
    Promise.all(
      [
        ask(`${member.url}/v1/${path}`, token, method),
        ask(`${member.url}/v1/${path}`, null, method, undefined, { 'x-consul-token': token }),
        ask(`${member.url}/v1/${path}?token=${token}`, null, method),
      ].map(async (response) => (await response).status),
    );
  for (const [method, path] of Object.entries({ GET: 'health/service/web', PUT: 'agent/service/deregister/none' })) {
    expect(await statuses(method, path, ofWeb)).toEqual([200, 200, 200]);
    expect(await statuses(method, path, 'a-wrong-token')).toEqual([403, 403, 403]);
    const without = await member.ask(null, method, `/v1/${path}`);
    expect(without).toEqual({ status: 403, body: expect.stringMatching(/^Permission denied/) });
  }
  for (const token of [ofWeb, 'a-wrong-token']) expect(member.lines.join()).not.toContain(token);
});

test('a token changes no instance of another service, by its id or that of its check', async () => {
  const [web, shop] = [agentAt('10.0.0.1'), agentAt('10.0.0.1', ofShop)];
  await web('service/register', { Name: 'web', Check: { TTL: '10m', Status: 'passing' } });
  expect((await shop('service/register', { Name: 'shop' })).status).toBe(200);
  const before = await read('health/state/any');
  const attempts: readonly [string, unknown?][] = [
    ['service/register', { Name: 'web', ID: 'new' }],
    ['service/register', { Name: 'shop', ID: 'web' }],
    ['service/register', { Name: 'web', ID: 'shop' }],
    ['service/register', { Name: 'shop', Check: { CheckID: 'service:web', TTL: '10m' } }],
    ['check/register', { Name: 'a', ServiceID: 'web', TTL: '10m' }],
    ['check/register', { Name: 'service:web', ServiceID: 'shop', TTL: '10m' }],
    ['check/pass/service:web'],
    ['check/fail/service:web'],
    ['check/update/service:web', { Status: 'critical' }],
    ['check/deregister/service:web'],
    ['service/maintenance/web?enable=true'],
    ['service/deregister/web'],
  ];
  for (const attempt of attempts) expect((await shop(...attempt)).status, JSON.stringify(attempt)).toBe(403);
  expect(await read('health/state/any')).toEqual(before);
  expect((await web('service/deregister/web')).status).toBe(200);
});

test('each source address has its own ids, and is the default address', async () => {
  const [one, other] = [agentAt('10.0.0.2'), agentAt('10.0.0.9, fd00::3')];
  for (const agent of [one, other]) await agent('service/register', { Name: 'web', Check: { TTL: '10m' } });
  await other('check/pass/service:web');
  const nodes = await read('catalog/nodes?filter=Node!="10.0.0.1"');
  expect(new Set(nodes.map(({ ID }: { ID: string }) => ID)).size).toBe(2);
  expect((await one('checks')).body).toMatchObject({ 'service:web': { Node: '10.0.0.2', Status: 'critical' } });
  expect((await agentAt('10.0.0.9')('services')).body).toEqual({});
  for (const _ of ['once', 'again']) expect((await one('service/deregister/web')).status).toBe(200);
  expect((await one('check/fail/service:web')).status).toBe(404);
  expect(await read('health/service/web')).toMatchObject([
    { Service: { Address: 'fd00::3' }, Checks: [{}, { Status: 'passing' }] },
  ]);
});

test('with consul-ids=cluster, all share their ids', async () => {
  const own = await startSecured({ 'trusted-proxies': '127.0.0.1', 'consul-ids': 'cluster' });
  onTestFinished(() => own.stop());
  const token = await own.create('web', { write: ['web'] });
  await agentAt('10.0.0.2', token, own)('service/register', { Name: 'web' });
  expect((await agentAt('10.0.0.3', token, own)('services')).body).toMatchObject({ web: { Address: '10.0.0.2' } });
});

test('a token changes only the services of its environments', async () => {
  const ofStaging = await member.create('staging', { write: ['*'], environments: ['staging'] });
  const [web, staging] = [agentAt('10.0.1.1'), agentAt('10.0.1.1', ofStaging)];
  const Check = { TTL: '10m', Status: 'passing' };
  await web('service/register', { Name: 'web', Meta: { environment: 'production' }, Check });
  // The native metadata has no room for all of this `Meta`.
  const large = Object.fromEntries(Array.from({ length: 63 }, (_, at) => [`a${at}`, 'x'.repeat(41)]));
  const Meta = { environment: 'staging' };
  expect((await staging('service/register', { Name: 'shop', Meta: { ...large, ...Meta }, Check })).status).toBe(200);
  const before = await read('health/state/any');
  const ofService = (id: string): readonly [string, unknown?][] => [
    [`check/pass/service:${id}`],
    [`check/fail/service:${id}`],
    [`check/update/service:${id}`, { Status: 'warning' }],
    [`service/maintenance/${id}?enable=true`],
    [`check/deregister/service:${id}`],
    ['check/register', { Name: 'a', ServiceID: id, TTL: '10m' }],
    ['service/register', { Name: id, Meta }],
    ['service/register', { Name: 'renamed', ID: id, Meta }],
    [`service/deregister/${id}`],
  ];
  for (const attempt of ofService('web')) expect((await staging(...attempt)).status, attempt[0]).toBe(403);
  for (const outside of [
    {},
    { environment: 'production' },
    { environment: 'prod' },
    { environment: 'Production' },
    { environment: 'dev' },
  ]) {
    const refusal = { status: 403, body: expect.stringContaining('Set Meta.environment to staging') };
    for (const Name of ['shop', 'new'])
      expect(await staging('service/register', { Name, Meta: outside })).toEqual(refusal);
  }
  expect(await read('health/state/any')).toEqual(before);
  expect((await staging('service/register', { Name: 'shop', ID: 'trial', Meta: { environment: 'QA' } })).status).toBe(
    200,
  );
  expect((await staging('service/deregister/trial')).status).toBe(200);
  for (const attempt of ofService('shop')) expect((await staging(...attempt)).status, attempt[0]).toBe(200);
});

test('the history names the token that fails a check', async () => {
  const shop = agentAt('10.0.1.4', ofShop);
  await shop('service/register', { Name: 'shop', Check: { TTL: '10m', Status: 'passing' } });
  await shop('check/fail/service:shop');
  const { changes } = (await member.member.registry.history({})).value;
  const failures = changes.filter(({ type }) => type === 'status');
  expect(failures.map(({ actor }) => actor)).toContainEqual(expect.stringMatching(/^shop /));
});

test('the refusal of a taken id names the service that has the id', async () => {
  await agentAt('10.0.1.2', ofShop)('service/register', { Name: 'shop', ID: 'web' });
  expect(await agentAt('10.0.1.2')('service/register', { Name: 'web' })).toEqual({
    status: 403,
    body: expect.stringMatching(/ID "web" at the agent 10.0.1.2 belongs to the service "shop".*choose another ID/),
  });
});

test.each(['\u001b', '\u009b', '\u202e'])('names, ids, addresses and tags must not contain %j', async (character) => {
  const text = `a${character}`;
  for (const fields of [
    { Name: text, ID: 'a' },
    { ID: text },
    { Address: text },
    { Tags: [text] },
    { TaggedAddresses: { lan: { Address: text } } },
    { Check: { CheckID: text, TTL: '10m' } },
    { Check: { Name: text, TTL: '10m' } },
  ]) {
    const response = await agentAt('10.0.1.3')('service/register', { Name: 'web', ...fields });
    expect(response).toEqual({ status: 400, body: expect.stringContaining('control character U+') });
  }
});
