/** What Envoy needs beyond a gRPC client. `test/process/xds/` runs the real Envoy on request. */

import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { grouping, type XdsCandidate } from '../../../../src/server/api/xds/groups.ts';
import { parseXdsName } from '../../../../src/server/api/xds/names.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { defaultCheckIdOf } from '../../../../src/shared/replicated/nodes/service-defaults.ts';
import { startMember } from '../dns/dns-member.ts';
import { envoyNode, grpcInstance, serveXds } from './xds-client.ts';

let running: Awaited<ReturnType<typeof startMember>>;
const add = (...instance: Parameters<typeof grpcInstance>) =>
  running.member.registry.register(grpcInstance(...instance));

async function serve(more?: Parameters<typeof serveXds>[1]) {
  const xds = await serveXds(running.member, more);
  onTestFinished(() => xds.close());
  return xds;
}

beforeAll(async () => {
  running = await startMember();
});

afterAll(() => running.stop());

test('a name selects an interface after a "#", and the interface gRPC without one', async () => {
  const interfaces = { gRPC: '10.0.0.1:1', REST: 'http://10.0.0.1:2/api', 'http1.1': 'https://10.0.0.1', CLI: 'web' };
  await add('web', 1, { interfaces });
  await add('web', 3, { version: '2.0.0', interfaces: { REST: 'http://10.0.0.1:3' } });
  await add('web', 4, { interfaces: { REST: 'http://web.internal:4' } });
  const expected = {
    web: [[1]],
    'web#gRPC': [[1]],
    'web#REST': [[2, 3]],
    'Web#rest': [[2, 3]],
    'v2.web.service.manifest:80#REST': [[3]],
    'web#http1-1': [[443]],
    'web#CLI': [],
    'web#constructor': [],
    'web#': [],
  };
  expect(await (await serve()).open(envoyNode).ask('assignment', Object.keys(expected)).nextPorts()).toEqual(expected);
});

test.each([
  ['http', 'REST'],
  ['grpc', 'gRPC'],
] as const)('a service keeps the interface TCP when it gets a default %s check', async (kind, type) => {
  const node = { name: 'host-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };
  const Name = `rate-${kind}`;
  const check = { id: defaultCheckIdOf(Name), name: 'default', notes: '', kind, output: '', of_node: false };
  const hosted = toHostedRegistration({ node, service: { Name, Port: 7 }, checks: [{ ...check, status: 'passing' }] });
  await running.member.registry.compat.registerHosted(hosted, {});
  const expected = { [`${Name}#TCP`]: [[7]], [`${Name}#${type}`]: [[7]] };
  expect(await (await serve()).open(envoyNode).ask('assignment', Object.keys(expected)).nextPorts()).toEqual(expected);
});

test('a tag from Consul can still contain a "#"', () => {
  expect(parseXdsName('a#b.web', 'dc1')).toMatchObject({ conditions: 'a#b', service: 'web', interfaceType: undefined });
});

test('endpoints have their weights, and one working endpoint in thousands keeps the calls from the fallbacks', async () => {
  for (const port of [1, 2]) await add('canary', port);
  await running.member.registry.setMaintenance({ name: 'canary', id: 'at-2', weight: 5 });
  const { messages } = await (await serve()).open(envoyNode).ask('assignment', ['canary']).next();
  expect(messages).toMatchObject([
    {
      endpoints: [100, 5].map((value) => ({ lb_endpoints: [{ load_balancing_weight: { value } }] })),
      policy: { overprovisioning_factor: { value: expect.toSatisfy((percent: number) => percent / 100_000 >= 100) } },
    },
  ]);
});

test('a service in many regions has no priority above 128, which Envoy would reject', () => {
  const copies = Array.from({ length: 200 }, (_, port): XdsCandidate => {
    const place = { datacenter: `region-${port}`, preference: port + 1, region: '', zone: '' };
    return {
      host: '10.0.0.1',
      port,
      choice: 1,
      weight: 100,
      registeredAtMs: 0,
      leaderLimitMs: Infinity,
      upRevision: 0,
      ...place,
    };
  });
  const priorities = inOneGo(grouping(copies, '')).map(({ priority }) => priority);
  expect(priorities).toEqual(copies.map(({ port }) => Math.min(port, 128)));
});

test.each([
  ['listener', []],
  ['listener', ['*']],
  ['cluster', []],
  ['cluster', ['*']],
] as const)('the wildcard for a %s, written as %j, gets one empty list on each stream', async (type, names) => {
  const xds = await serve();
  let version_info = '';
  for (const _ of ['first stream', 'next stream']) {
    const stream = xds.open(envoyNode).ask(type, names, { version_info });
    const { version, nonce, resources } = await stream.next();
    expect(resources).toEqual({});
    version_info = version;
    stream.ask(type, names, { version_info, response_nonce: nonce }).stream.end();
    expect(await stream.end()).toMatchObject({ code: status.OK, responses: 0 });
  }
});

test.each([
  { client: 'Envoy', node: envoyNode, repeats: 1 },
  { client: 'a gRPC client', node: { id: 'orders (envoy)', user_agent_name: 'gRPC Go' }, repeats: 0 },
])('$client that repeats an acknowledgement gets $repeats further responses', async ({ node, repeats }) => {
  const stream = (await serve()).open(node).ask('assignment', ['a']);
  const acknowledgement = { response_nonce: (await stream.next()).nonce };
  stream.ask('assignment', ['a'], acknowledgement).ask('assignment', ['a'], acknowledgement).stream.end();
  expect(await stream.end()).toMatchObject({ code: status.OK, responses: repeats });
});

test('Envoy gets all names again when it adds one, and nothing for its acknowledgements', async () => {
  const stream = (await serve()).open(envoyNode).ask('assignment', ['a']);
  const first = { response_nonce: (await stream.next()).nonce };
  const second = await stream.ask('assignment', ['a'], first).ask('assignment', ['a', 'b'], first).next();
  expect(Object.keys(second.resources)).toEqual(['a', 'b']);
  stream.ask('assignment', ['a', 'b'], { response_nonce: second.nonce }).stream.end();
  expect(await stream.end()).toMatchObject({ code: status.OK, responses: 0 });
});

test('a request for routes is logged with advice, and the stream serves the other types', async () => {
  const xds = await serve();
  const type_url = 'type.googleapis.com/envoy.config.route.v3.RouteConfiguration';
  await xds.open(envoyNode).ask('listener', ['routes'], { type_url }).ask('assignment', ['a']).next();
  expect(xds.logged).toMatchObject([{ type: type_url, msg: expect.stringContaining('from its bootstrap') }]);
});

test.each([
  'endpoint.v3.EndpointDiscoveryService/StreamEndpoints',
  'discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources',
])('the error for %s advises ADS', async (method) => {
  const stream = (await serve()).open(envoyNode, { ':path': `/envoy.service.${method}` });
  expect(await stream.end()).toMatchObject({
    code: status.UNIMPLEMENTED,
    message: expect.stringMatching(/does not implement the method .*\(ADS\).*eds_config: \{ ads: \{\} \}/),
  });
});

test('an Envoy without a token is told where the token belongs', async () => {
  const { message } = await (await serve({ anonymous: 'none' })).open(envoyNode).ask('assignment', ['a']).end();
  expect(message).toContain('"node.metadata.token"');
});
