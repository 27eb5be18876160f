import { pino } from 'pino';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { PrometheusMetrics } from '../../../../../src/server/api/metrics/metrics.ts';
import { createRestServer } from '../../../../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../../../../src/server/gateway/gateway-calls.ts';
import { send } from '../../http.ts';
import { bearer } from '../member-apis.ts';
import { ask, hosting, type Request, succeed } from '../nodes/hosts.ts';
import { useLimitedReader } from './fixture.ts';

const cluster = useLimitedReader();

describe.each(['url', 'gateway'] as const)('at the %s', (base) => {
  const get = (path: string) => ask(cluster.apis[base], cluster.web, ['GET', path]);

  test.each(['/catalog', '/overview', '/why/billing', '/locks', '/cluster?hash=true', '/history?cluster_events=true'])(
    '%s is refused with the missing right',
    async (path) => {
      expect(await get(path)).toMatchObject({
        status: 403,
        body: { message: expect.stringContaining('needs the right to read all services') },
      });
    },
  );

  test('a hidden service cannot be told from an unknown one', async () => {
    const answers = await Promise.all(['secret-payroll', 'billing', 'unknown'].map((name) => get(`/services/${name}`)));
    expect(answers.map(({ status }) => status)).toEqual([403, 200, 403]);
    expect(answers[0]?.text).toContain('--read-services');
  });

  test('the health has no findings', async () => {
    const { cluster: member } = cluster.apis.secured.member;
    member.drained = true;
    try {
      expect((await ask(cluster.apis[base], 'operator', ['GET', '/health'])).body).toHaveProperty('reason');
      expect((await get('/health')).body).toMatchObject({ status: 'unhealthy' });
      expect((await get('/health')).text).not.toMatch(/reason|"code"/);
    } finally {
      member.drained = false;
    }
  });
});

test('a hidden lookup does not fail the others in the batch of a gateway', async () => {
  const gateway = new GatewayCalls([cluster.apis.grpcAddress], { discover: false });
  onTestFinished(() => gateway.close());
  const lookups = ['secret-payroll', 'billing'].map((name) =>
    gateway.getInstances(name, {}, { authToken: cluster.web }),
  );
  expect(await Promise.allSettled(lookups)).toMatchObject([
    { reason: { code: 'forbidden' } },
    { value: { value: [{ id: 'billing-1' }] } },
  ]);
});

test('a member and a gateway refuse their metrics', async () => {
  const { apis, web } = cluster;
  expect((await apis.secured.ask(web, 'GET', '/v1/metrics')).status).toBe(403);
  const calls = new GatewayCalls([apis.grpcAddress], { discover: false });
  onTestFinished(() => calls.close());
  const own = {
    authToken: null,
    passTokenOn: true,
    metrics: new PrometheusMetrics(),
    logger: pino({ level: 'silent' }),
  };
  const gateway = createRestServer({ registry: calls, cluster: calls, ...own });
  onTestFinished(() => gateway.close());
  const url = await gateway.listen({ host: '127.0.0.1', port: 0 });
  const statusFor = async (token: string) => (await send(url, { path: '/v1/metrics', headers: bearer(token) })).status;
  expect([await statusFor(web), await statusFor('operator')]).toEqual([403, 200]);
});

describe('the refusal of a write', () => {
  const hidden = /secret|10\.66\.6\.6/;
  let unlimited: string;
  const rival = { node: { name: 'db-1', address: '10.9.9.1', meta: {}, version: '1.0.0' } };

  beforeAll(async () => {
    const { apis } = cluster;
    unlimited = await apis.secured.create('unlimited', { write: ['web'], environments: ['staging'] });
    const node = { node: { ...rival.node, address: '10.66.6.6' } };
    const requests: Request[] = [
      ['PUT', '/agent/service/register', { ID: 'taken', Name: 'secret-a', Check: { CheckID: 'ttl', TTL: '600s' } }],
      ['PUT', '/catalog/register', { Node: 'far', Address: '10.0.0.9', Service: { ID: 'secret-b', Service: 'b' } }],
      hosting('db-1', null, node),
      hosting('db-1', { Name: 'secret-c', Port: 1 }, node),
      ['POST', '/services', { name: 'wet-secret', version: '1.0.0', interfaces: { CLI: 'a' } }],
    ];
    for (const request of requests) await succeed(apis.url, 'operator', request);
  });

  const web = { Name: 'web', Meta: { environment: 'staging' } };

  const requests: Request[] = [
    ['PUT', '/agent/service/register', { ID: 'taken', ...web }],
    ['PUT', '/agent/service/register', { ...web, Check: { CheckID: 'ttl', TTL: '60s' } }],
    ['PUT', '/agent/service/deregister/taken'],
    ['PUT', '/agent/check/pass/ttl'],
    ['PUT', '/catalog/deregister', { Node: 'far' }],
    hosting('db-1', web, rival),
  ];

  test.each(requests.map((request) => [request[1], request] as const))(
    'at %s names the holder only to a token that may read it',
    async (_, request) => {
      expect((await ask(cluster.apis.url, unlimited, request)).text).toMatch(hidden);
      const { status, text } = await ask(cluster.apis.url, cluster.web, request);
      expect(status).toBeGreaterThanOrEqual(400);
      expect(text).not.toMatch(hidden);
    },
  );

  test('the drain of a node names no hidden service', async () => {
    const token = await cluster.apis.secured.create('nodes', { write: ['manifest-agent'], read_services: ['web'] });
    const answer = await ask(cluster.apis.url, token, ['PATCH', '/nodes/db-1/maintenance', { draining: true }]);
    expect(answer).toMatchObject({ status: 403, text: expect.not.stringContaining('secret') });
  });

  test('"expect" suggests no hidden name', async () => {
    const expecting = async (rights: object) => {
      const name = `expecting-${Object.keys(rights).length}`;
      const token = await cluster.apis.secured.create(name, { write: ['web-*'], ...rights });
      return (await cluster.command(token, 'expect', 'web-secret', '1')).err;
    };
    expect(await expecting({})).toContain('wet-secret');
    expect(await expecting({ read_services: ['billing'] })).toContain('Check both names');
  });
});

describe('catalog/register at an external node', () => {
  const Service = { Service: 'web', Port: 1, Meta: { environment: 'staging' } };
  const register = (token: string, body: object) => ask(cluster.apis.url, token, ['PUT', '/catalog/register', body]);
  const nodeWith = async (Node: string, name: string) =>
    expect(await register('operator', { Node, Address: '10.77.0.1', Service: { Service: name } })).toMatchObject({
      status: 200,
    });

  test('works if the caller sees the node, knows its address, or is the first there', async () => {
    await nodeWith('seen', 'shared-cache');
    await nodeWith('known', 'secret-d');
    for (const node of [
      { Node: 'seen', SkipNodeUpdate: true },
      { Node: 'known', Address: '10.77.0.1' },
      { Node: 'known', SkipNodeUpdate: true },
      { Node: 'new', Address: '10.77.0.2' },
    ])
      expect(await register(cluster.web, { ...node, Service }), node.Node).toMatchObject({ status: 200 });
  });

  test('does not copy a hidden node into the service of a caller that only names it', async () => {
    await nodeWith('unseen', 'secret-e');
    await succeed(cluster.apis.url, 'operator', hosting('unseen-host'));
    for (const node of [
      { Node: 'unseen', SkipNodeUpdate: true },
      { Node: 'unseen', Address: '10.0.0.1' },
      { Node: 'unseen-host', SkipNodeUpdate: true },
    ])
      expect(await register(cluster.web, { ...node, Service }), node.Node).toMatchObject({ status: 403 });
    const unlimited = await cluster.apis.secured.create('any-node', { write: ['web'] });
    expect(await register(unlimited, { Node: 'unseen', SkipNodeUpdate: true, Service })).toMatchObject({ status: 200 });
  });

  test('lets no caller join the hidden node of a host agent with a wrong address', async () => {
    await succeed(cluster.apis.url, 'operator', hosting('guessed-host'));
    const body = { Node: 'guessed-host', Address: '10.0.0.99', Service };
    expect(await register(cluster.web, body)).toMatchObject({ status: 403 });
  });

  test('keeps a node hidden that the caller has named in the metadata of its own instance', async () => {
    await nodeWith('claimed', 'secret-f');
    const metadata = { environment: 'staging', manifest_owner_node: 'claimed' };
    const instance = { name: 'web', id: 'claiming', version: '1.0.0', interfaces: { CLI: 'web' }, metadata };
    expect(await ask(cluster.apis.url, cluster.web, ['POST', '/services', instance])).toMatchObject({ status: 201 });
    expect(await register(cluster.web, { Node: 'claimed', SkipNodeUpdate: true, Service })).toMatchObject({
      status: 403,
    });
  });
});
