/** What the member hides from a limited reader, in the cases that need more than a test of each instance. */

import { beforeAll, expect, test } from 'vitest';
import { hostedParameter } from '../../../../src/shared/model/nodes/hosted.ts';
import { call } from '../../../harness/rest.ts';
import { adminToken } from '../../security/secured.ts';
import { decode, queryOf } from '../dns/dns-member.ts';
import { interfacesAt, numbersIn } from '../selector/ways.ts';
import { nodeWithToken, serveXds } from '../xds/xds-client.ts';
import { bearer, type MemberApis, startMemberApis } from './member-apis.ts';
import { hosting, succeed } from './nodes/hosts.ts';

let apis: MemberApis;
/** This token reads `web` and `mover` in staging. */
let token: string;
const unlimited = 'all-services';

const register = (name: string, id: string, number: number, environment: string) =>
  apis.registry.register({
    name,
    id,
    version: '1.0.0',
    interfaces: interfacesAt(number),
    metadata: { environment },
    permanent: true,
  });

const get = (path: string, secret = token, url = apis.url, headers = {}) =>
  call(url, 'GET', `/v1/${path}`, undefined, { headers: { ...bearer(secret), ...headers } });

async function resolve(name: string, secret = token) {
  const dns = queryOf(name).toString('base64url');
  const response = await fetch(`${apis.url}/v1/dns-query?dns=${dns}`, { headers: bearer(secret) });
  return decode(Buffer.from(await response.arrayBuffer()));
}

beforeAll(async () => {
  apis = await startMemberApis();
  token = await apis.secured.create('reader', { read_services: ['web', 'mover'], environments: ['staging'] });
  await register('web', 'a', 1, 'staging');
  await register('web', 'b', 2, 'production');
  await register('vault', 'a', 3, 'staging');
  return () => apis.stop();
});

test('a cached listing is not shared with a token that sees less, or more', async () => {
  for (const secret of [unlimited, token, unlimited]) {
    const isLimited = secret === token;
    const { body, headers } = await get('health/service/web', secret);
    expect(numbersIn(body)).toEqual(isLimited ? [1] : [2]);
    expect(headers['x-consul-results-filtered-by-acls']).toBe(isLimited ? 'true' : undefined);
    expect(numbersIn((await get('catalog/service/web', secret)).body)).toEqual(isLimited ? [1] : [1, 2]);
    expect('vault' in (await get('catalog/services', secret)).body).toBe(!isLimited);
    expect(numbersIn((await resolve('web.service.consul', secret)).answers)).toEqual(isLimited ? [1] : [2]);
    expect((await resolve('vault.service.consul', secret)).rcode).toBe(isLimited ? 'NXDOMAIN' : 'NOERROR');
  }
});

test('a prepared query exists only for a service of which the token sees a present or recent instance', async () => {
  const secret = await apis.secured.create('queries', { read_services: ['query-*'], environments: ['staging'] });
  await register('query-left', 'a', 1, 'staging');
  await register('query-hidden', 'a', 2, 'production');
  await apis.registry.deregister({ name: 'query-left', id: 'a' });
  const statusOf = async (name: string) => (await get(`query/${name}/execute`, secret)).status;
  expect(await Promise.all(['query-left', 'query-hidden', 'query-unknown'].map(statusOf))).toEqual([200, 404, 404]);
  await apis.registry.deregister({ name: 'query-hidden', id: 'a' });
});

test.each(['services?name=web', 'services?name=none', 'services/web/instances', 'history', 'sd/prometheus'])(
  '%s says that it is filtered, and has another ETag, even through a gateway',
  async (path) => {
    for (const url of [apis.url, apis.gateway]) {
      const { headers } = await get(path, unlimited, url);
      expect(headers).not.toHaveProperty('x-manifest-filtered');
      const filtered = await get(path, token, url, { 'if-none-match': headers.etag });
      expect(filtered).toMatchObject({ status: 200, headers: { 'x-manifest-filtered': 'true' } });
      expect(numbersIn(filtered.body).filter((number) => number !== 1)).toEqual([]);
    }
  },
);

test('a prepared query is refused only if the token may read none of the services that its name can mean', async () => {
  expect(await get('query/test.web/execute')).toMatchObject({ status: 200, body: { Service: 'web' } });
  expect(await get('query/production.web/execute')).toMatchObject({ status: 200, body: { Nodes: [] } });
  expect(await get('query/staging.vault/execute')).toMatchObject({ status: 403 });
});

test('a move between a visible and a hidden environment shows only its visible side', async () => {
  const from = apis.registry.position().revision;
  await register('mover', 'a', 11, 'production');
  // A registration in staging cannot take the id from another address, but an update can move the instance.
  await apis.registry.update({
    name: 'mover',
    id: 'a',
    interfaces: interfacesAt(12),
    metadata: { environment: 'staging' },
  });
  await register('mover', 'a', 13, 'production');
  const changes = [
    { type: 'registered', record: { interfaces: interfacesAt(12), status: 'up' } },
    { type: 'deregistered', record: { interfaces: interfacesAt(12), status: 'down' } },
  ];
  const { body } = await get('history?service=mover');
  expect(body.changes.toReversed()).toMatchObject(changes);
  expect(JSON.stringify(body)).not.toMatch(/production|10\.0\.0\.1[13]/);
  expect((await get('history?service=mover&type=deregistered')).body.total).toBe(1);
  expect(numbersIn((await get('history?service=mover', unlimited)).body)).toEqual([11, 12, 13]);

  const visibility = { named: [], limit: { grants: [{ services: ['mover'], environments: ['staging'] }] } };
  const events = [];
  for await (const event of apis.registry.watch({ from }, { visibility })) {
    if ('record' in event && events.push(event) === changes.length) break;
  }
  expect(events).toMatchObject(changes);
});

test('an xDS stream gets no hidden service, and nothing more once its token is narrowed', async () => {
  const secret = await apis.secured.create('envoy', { read_services: ['web', 'shop'] });
  const xds = await serveXds(apis.secured.member);
  try {
    const stream = xds.open(nodeWithToken(secret)).ask('assignment', ['web', 'shop', 'vault']);
    expect(numbersIn((await stream.next()).resources)).toEqual([2]);
    await apis.secured.ask(adminToken, 'PATCH', '/v1/tokens/envoy', { read_services: ['web'] });
    await register('shop', 'a', 4, 'staging');
    expect(await stream.end()).toMatchObject({ responses: 0 });
  } finally {
    await xds.close();
  }
});

test('a blocking query of Consul returns with a higher index when its token sees other services, and blocks again', async () => {
  const secret = await apis.secured.create('prometheus', { read_services: ['web'] });
  let { headers } = await get('catalog/services', secret);
  for (const read_services of [['vault', 'web'], ['vault']]) {
    const index = Number(headers['x-consul-index']);
    const sinceMs = performance.now();
    expect((await get(`catalog/services?index=${index}&wait=100ms`, secret)).headers['x-consul-index']).toBe(
      `${index}`,
    );
    expect(performance.now() - sinceMs).toBeGreaterThan(90);

    await apis.secured.ask(adminToken, 'PATCH', '/v1/tokens/prometheus', { read_services });
    const response = await get(`catalog/services?index=${index}&wait=5m`, secret);
    expect(Object.keys(response.body).sort()).toEqual(read_services);
    ({ headers } = response);
    expect(Number(headers['x-consul-index'])).toBeGreaterThan(index);
  }
});

test('an agent reads all services of its own node back, and a caller resolves the node of a visible service', async () => {
  const node = await apis.secured.create('host', { node: 'host', read_services: ['web'] });
  for (const name of ['host', 'other']) {
    await succeed(apis.url, unlimited, hosting(name));
    await succeed(apis.url, unlimited, hosting(name, { Name: `db-of-${name}`, Port: 1 }));
  }
  expect(Object.keys((await get('agent/services', node)).body)).toEqual(['db-of-host']);
  expect((await get(`agent/services?${hostedParameter}=other`, node)).body).toEqual({});
  expect((await get(`agent/services?${hostedParameter}=other`, unlimited)).body).toHaveProperty('db-of-other');

  const caller = await apis.secured.create('caller', { read_services: ['db-of-host'] });
  expect((await resolve('host.node.consul', caller)).answers).toMatchObject([{ data: '127.0.0.1' }]);
  expect((await resolve('other.node.consul', caller)).rcode).toBe('NXDOMAIN');
});
