import { status as grpcStatus } from '@grpc/grpc-js';
import { beforeAll, describe, expect, test } from 'vitest';
import { consulRoutes } from '../../../../src/server/api/consul/routes.ts';
import { environmentsOf } from '../../../../src/shared/model/access/write-rights.ts';
import { send } from '../http.ts';
import { bearer, type MemberApis, startMemberApis } from './member-apis.ts';

const grants = [
  { write: ['web*'], environments: ['staging'] },
  { write: ['db*'], environments: ['production'] },
];
const severalRules = { write: ['web*', 'db*'], environments: ['staging', 'production'], grants };

let apis: MemberApis;
let staging: string;

beforeAll(async () => {
  apis = await startMemberApis({ 'several-rules': severalRules, operator: { admin: true } });
  staging = await apis.secured.create('staging', { write: ['*'], environments: ['staging'] });
  return () => apis.stop();
});

const instance = (name: string, id: string, environment?: string) => ({
  name,
  id,
  version: '1.0.0',
  interfaces: { CLI: name },
  metadata: environment ? { environment } : {},
});

const listed = async (name: string) => (await apis.registry.getInstances(name, {})).value;

test.each([
  ['web', ['staging']],
  ['db', ['production']],
  ['other', []],
  [undefined, []],
])('the rules of a JWT give the service %s the environments %j', (service, environments) => {
  const identity = { kind: 'workload', name: '', admin: false, expiresAtMs: null, ...severalRules } as const;
  expect(environmentsOf(identity, service)).toEqual(environments);
  expect(environmentsOf({ ...identity, grants: [...grants, { write: ['*'] }] }, service)).toEqual(
    service ? undefined : [],
  );
});

test('a member refuses an environment that would limit nothing, but lets an update take any right away', async () => {
  const ask = (method: string, path: string, json: unknown) =>
    send(apis.url, { method, path: `/v1/tokens${path}`, json, headers: bearer('operator') });
  const idle = { name: 'idle', environments: ['staging'] };
  expect((await ask('POST', '', idle)).body).toMatchObject({ field: 'environments' });
  expect((await ask('POST', '', { ...idle, write: ['web'] })).status).toBe(201);
  expect((await ask('PATCH', '/idle', { write: null })).status).toBe(200);
  expect((await ask('PATCH', '/idle', { read_keys: ['app/'] })).status).toBe(200);
  expect((await ask('PATCH', '/idle', { environments: ['development'] })).status).toBe(400);
});

describe.each(['url', 'gateway'] as const)('at the %s of a member', (base) => {
  const ask = (token: string, method: string, path: string, json?: unknown) =>
    send(apis[base], { method, path: `/v1${path}`, json, headers: bearer(token) });

  test('a limited token can neither take an instance from another environment, nor move one there', async () => {
    const name = `moved-${base}`;
    await apis.registry.register(instance(name, 'own', 'staging'));
    await apis.registry.register(instance(name, 'other', 'production'));
    await apis.registry.register(instance(name, 'none'));
    const before = await listed(name);
    for (const [method, path, json] of [
      ['POST', '', instance(name, 'other', 'staging')],
      ['POST', '', instance(name, 'none', 'staging')],
      ['POST', '', instance(name, 'own', 'production')],
      ['POST', '', instance(name, 'new')],
      ['PATCH', `/${name}/other`, { metadata: { environment: 'staging' } }],
      ['PATCH', `/${name}/own`, { metadata: { environment: 'production' } }],
      ['PATCH', `/${name}/own`, { metadata: { environment: null } }],
    ] as const) {
      expect((await ask(staging, method, `/services${path}`, json)).status, JSON.stringify(json)).toBe(403);
    }
    expect(await listed(name)).toEqual(before);
  });

  test('the failures in the history and the search show a limited reader no other environment', async () => {
    const name = `crashing-${base}`;
    const reader = await apis.secured.create(name, { read_services: ['*'], environments: ['staging'] });
    for (const each of ['staging', 'production']) await apis.registry.register(instance(name, each, each));
    const hits = (await ask(staging, 'GET', `/search?q=${name}`)).body as unknown[];
    expect(hits[0]).toMatchObject({ kind: 'service', environments: ['production', 'staging'] });
    expect((await ask(reader, 'GET', `/search?q=${name}`)).status).toBe(403);
    for (const id of ['staging', 'production'])
      await ask('operator', 'DELETE', `/services/${name}/${id}?reason=exit+code+7`);
    const failures = async (token: string) => {
      const { changes } = (await ask(token, 'GET', `/history?service=${name}&failures=true`)).body as {
        changes: { record: { id: string } }[];
      };
      return changes.map(({ record }) => record.id);
    };
    expect([await failures(reader), await failures(staging)]).toEqual([['staging'], ['production', 'staging']]);
  });

  test('the rules of a JWT do not combine crosswise, in single writes and in one batch', async () => {
    const all = ['web', 'db'].flatMap((name) => ['staging', 'production'].map((each) => instance(name, each, each)));
    const statuses: number[] = [];
    for (const each of all) {
      await apis.registry.register(each);
      statuses.push(
        (await ask('several-rules', 'PATCH', `/services/${each.name}/${each.id}`, { version: '2.0.0' })).status,
      );
    }
    expect(statuses).toEqual([200, 403, 403, 200]);
    const instances = all.map(({ name, id }) => ({ name, id }));
    expect((await ask('several-rules', 'POST', '/heartbeats', { instances })).body).toMatchObject({
      renewed: 2,
      failed: [
        { name: 'web', id: 'production', error: 'forbidden' },
        { name: 'db', id: 'staging', error: 'forbidden' },
      ],
    });
  });
});

test('a gateway can extend only the leases that the token of their heartbeats may renew', async () => {
  const all = ['web-late', 'db-late'].flatMap((name) =>
    ['staging', 'production'].map((each) => instance(name, each, each)),
  );
  for (const each of all) await apis.registry.register(each);
  const leases = all.map(({ name, id }) => ({ name, id, silent_ms: 0, delay_ms: 1_000 }));
  const extended = async (token: string) => {
    const answer = await apis.client.call('manifest.v1.Gateway/ExtendLeases', { leases }, bearer(token));
    return 'response' in answer ? (answer.response.ask_again_ms as number[]).map((waitMs) => waitMs > 0) : answer;
  };
  expect(await extended('several-rules')).toEqual([true, false, false, true]);
  expect(await extended(staging)).toEqual([true, false, true, false]);
});

describe("Consul's API", () => {
  const serviceOf = (Name: string, ID: string, environment: string) => ({ ID, Name, Port: 1, Meta: { environment } });
  const batches: Record<string, (name: string, id: string, environment: string) => unknown> = {
    '/agent/batch/native': (...names) => [instance(...names)],
    '/agent/batch/consul': (...names) => [serviceOf(...names)],
    '/catalog/import': (...names) => ({
      instances: [
        {
          node: { name: 'imported', address: '127.0.0.9' },
          service: serviceOf(...names),
          maintenance: null,
          is_node_down: false,
        },
      ],
      dry_run: false,
    }),
  };

  test.each(Object.entries(batches))('%s changes only the environments of the token', async (path, batchOf) => {
    const name = `web${path.replace(/[^a-z]+/g, '-')}`;
    const put = (token: string, id: string, environment: string) =>
      send(apis.url, {
        method: 'PUT',
        path: `/v1${path}`,
        json: batchOf(name, `${name}-${id}`, environment),
        headers: bearer(token),
      });
    await put('all-services', 'other', 'production');
    const before = await listed(name);
    expect(before).toHaveLength(1);
    for (const token of [staging, 'several-rules']) {
      await put(token, 'new', 'production');
      await put(token, 'other', 'staging');
      expect(await listed(name)).toEqual(before);
    }
    await put(staging, 'own', 'staging');
    expect(await listed(name)).toHaveLength(2);
  });

  const writes = consulRoutes({
    nodeId: '',
    datacenter: 'dc1',
    consulIds: 'agent',
    service: null as never,
    keys: null as never,
  })
    .map(({ endpoint }) => endpoint)
    .filter(({ operation }) => operation.right === 'write')
    // `nodes.gate.test.ts` and `confirmations.gate.test.ts` in test/server/api/consul cover the writes of a host agent.
    .filter(({ path }) => !path.startsWith('/agent/hosted'))
    // The routes for batches report a refusal in a successful response, so they have a test of their own.
    .filter(({ path }) => !(path in batches))
    // `force-leave` needs a dead node, and then removes it with the operation of `catalog/deregister`.
    .filter(({ path }) => !path.startsWith('/agent/force-leave'))
    // A path that ends with a name has a twin without the name, which only returns 400.
    .filter(({ path }, _, all) => !all.some((other) => other.path === `${path}/*`));

  test.each(writes)('$path changes only the environments of the token', async ({ path }) => {
    const name = `web${path.replace(/[^a-z]+/g, '-')}x`;
    const put = (token: string, to: string, json?: unknown) =>
      send(apis.url, { method: 'PUT', path: `/v1${to}`, json, headers: bearer(token) });
    const backups = await apis.secured.create(name, { backup: true });
    for (const [ID, token, environment, status] of [
      ['a', staging, 'production', 403],
      ['b', 'several-rules', 'production', 403],
      ['c', backups, 'staging', 403],
      ['d', staging, 'staging', 200],
      ['e', 'several-rules', 'staging', 200],
    ].map(([id, ...rest]) => [`${name}-${id}`, ...rest] as [string, string, string, number])) {
      const service = { ID, Name: name, Port: 1, Meta: { environment }, Check: { TTL: '1h', Status: 'passing' } };
      const external = { Node: 'n', Address: 'n', Service: { ID, Service: name, Meta: { environment } } };
      const registered = path.startsWith('/catalog')
        ? await put('all-services', '/catalog/register', external)
        : await put('all-services', '/agent/service/register', service);
      expect(registered.status).toBe(200);
      const bodies: Record<string, object> = {
        '/agent/service/register': { ...service, Name: `${name}-renamed`, Meta: { environment: 'staging' } },
        '/agent/check/register': { ServiceID: ID, ID: `service:${ID}`, Name: 'ttl', TTL: '2h' },
        '/agent/check/update/*': { Status: 'critical' },
        '/catalog/register': {
          Node: 'n',
          Address: 'n',
          Service: { ID, Service: name, Meta: { environment: 'staging' } },
        },
        '/catalog/deregister': { Node: 'n', ServiceID: ID },
      };
      const all = async () => [await listed(name), await listed(`${name}-renamed`)];
      const before = await all();
      const to = path.replace('*', path.includes('/check/') ? `service:${ID}` : `${ID}?enable=true`);
      expect((await put(token, to, bodies[path])).status, ID).toBe(status);
      if (status === 403) expect(await all(), ID).toEqual(before);
    }
  });
});

describe('gRPC', () => {
  const create = (request: object) => apis.client.call('manifest.v1.Admin/CreateToken', request, bearer('operator'));

  test('creates a limited token, and reports its rights', async () => {
    const keys = { read_keys: [''], write_keys: ['app/'] };
    const rights = { write: ['web'], environments: ['staging'], backup: true, sources: ['prod-*'], ...keys };
    const created = await create({ ...rights, name: 'over-grpc', write: [], write_in_environments: ['web'] });
    expect(created).toMatchObject({ response: rights });
    const token = String('response' in created && created.response.token);
    const whoAmI = (each: string) => apis.client.call('manifest.v1.Cluster/WhoAmI', {}, bearer(each));
    expect(await whoAmI(token)).toMatchObject({ response: rights });
    expect(await whoAmI('several-rules')).toMatchObject({ response: { grants } });
    for (const [method, list] of Object.entries({ ListTokens: 'tokens', GetTokenHistory: 'changes' })) {
      expect(await apis.client.call(`manifest.v1.Admin/${method}`, {}, bearer('operator'))).toMatchObject({
        response: { [list]: expect.arrayContaining([expect.objectContaining(rights)]) },
      });
    }
  });

  test.each([{ write: ['web'], environments: ['staging'] }, { write_in_environments: ['web'] }])(
    'rejects %j, which some member could take for a token without a limit',
    async (request) => {
      expect(await create({ name: 'unclear', ...request })).toMatchObject({ code: grpcStatus.INVALID_ARGUMENT });
    },
  );
});
