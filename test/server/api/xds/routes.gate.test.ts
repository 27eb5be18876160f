import { expect, onTestFinished, test } from 'vitest';
import { warningsFor, warningsForUpdate } from '../../../../src/server/api/registration-warnings.ts';
import { reviewRoutesMs } from '../../../../src/server/api/xds/routes.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { startMember } from '../dns/dns-member.ts';
import { grpcInstance, type RawXdsStream, serveXds } from './xds-client.ts';

useVirtualTime();

async function newRegistry() {
  const running = await startMember();
  const xds = await serveXds(running.member);
  onTestFinished(async () => {
    await xds.close();
    await running.stop();
  });
  const add = (port: number, metadata: object, version = '1.0.0') =>
    running.member.registry.register(grpcInstance('billing', port, { metadata, version }));
  return { ...running, add, xds };
}

async function nextListeners(stream: RawXdsStream) {
  for (;;) {
    const response = await stream.next();
    if (response.type === 'listener') return response;
  }
}

const route = (retries: number | null, timeout: readonly [seconds: number, nanos: number] | null) => ({
  retry_policy: retries && { retry_on: 'unavailable', num_retries: { value: retries } },
  max_stream_duration: timeout && { max_stream_duration: { seconds: timeout[0], nanos: timeout[1] } },
});

test('a route has the fewest retries and the longest timeout that the instances of its name state', async () => {
  const { xds, add } = await newRegistry();
  await add(1, { grpc_retries: 3, grpc_timeout_ms: 2_500 });
  await add(7, { grpc_retries: 4, grpc_timeout_ms: 500 }, '1.1.0');
  await add(2, { grpc_retries: '2', grpc_timeout_ms: '1000' }, '2.0.0');
  await add(3, { grpc_retries: 4, grpc_timeout_ms: 1 }, '3.0.0');
  await add(6, {}, '3.0.0');
  await add(4, { grpc_retries: 0 }, '4.0.0');
  await add(5, { grpc_retries: 1 }, '4.0.0');
  const names = ['billing', 'v1.billing', 'v2.billing', 'v3.billing', 'v4.billing', 'not a name'];
  expect((await xds.open().ask('listener', names).next()).routes).toMatchObject({
    billing: route(null, null),
    'v1.billing': route(3, [2, 500_000_000]),
    'v2.billing': route(2, [1, 0]),
    'v3.billing': route(null, null),
    'v4.billing': route(null, null),
    'not a name': route(null, null),
  });
});

test('an instance without a gRPC endpoint, or outside the name, neither imposes nor removes a setting', async () => {
  const { xds, add, register } = await newRegistry();
  await add(1, { environment: 'production', grpc_retries: 2 });
  await register('billing', 'rest', '10.0.0.1:80', { metadata: { environment: 'staging', grpc_timeout_ms: 1 } });
  const routesOf = async (...names: string[]) => (await xds.open().ask('listener', names).next()).routes;
  expect(await routesOf('billing', 'staging.billing')).toMatchObject({
    billing: route(2, null),
    'staging.billing': route(null, null),
  });
  await add(2, { environment: 'staging', tags: ['production'], grpc_timeout_ms: 1 });
  expect(await routesOf('billing', 'production.billing', 'staging.billing')).toMatchObject({
    billing: route(2, null),
    'staging.billing': route(null, [0, 1_000_000]),
    'production.billing': route(2, null),
  });
});

test('all listeners are sent again when a policy changes, and only then', async () => {
  const { xds, add } = await newRegistry();
  const stream = xds.open().ask('listener', ['billing', 'other']);
  await stream.next();
  // The stream does not follow the service before the client asks for its assignment.
  await add(1, { grpc_retries: 1 });
  stream.ask('assignment', ['billing']);
  expect((await nextListeners(stream)).routes).toMatchObject({ billing: route(1, null), other: route(null, null) });
  expect(await stream.nextPorts()).toEqual({ billing: [[1]] });
  await add(2, { grpc_retries: 1, grpc_timeout_ms: 500 });
  expect(await stream.nextPorts()).toEqual({ billing: [[1, 2]] });
  await add(1, { grpc_timeout_ms: 1_000 });
  expect((await nextListeners(stream)).routes).toMatchObject({ billing: route(null, [1, 0]) });
});

test('listeners with other settings have another version, and equal listeners have the same version', async () => {
  const { xds, add } = await newRegistry();
  const versions: string[] = [];
  for (const metadata of [{}, { grpc_retries: 1 }, { grpc_retries: 2 }, { grpc_timeout_ms: 2 }, { grpc_retries: 1 }]) {
    await add(1, metadata);
    versions.push((await xds.open().ask('listener', ['billing']).next()).version);
  }
  expect(versions.map((version) => versions.indexOf(version))).toEqual([0, 1, 2, 3, 1]);
});

test.each([{}, { grpc_retries: 3 }])(
  'a client that keeps its endpoints after a loss of data also keeps its routes with %j',
  async (before) => {
    const lost = await newRegistry();
    await lost.add(1, before);
    const { version } = await lost.xds.open().ask('listener', ['billing']).next();
    const { xds, add, clock } = await newRegistry();
    const stream = xds.open().ask('listener', ['billing'], { version_info: version });
    stream.ask('assignment', ['billing'], { version_info: '1000' }).ask('cluster', ['billing']);
    expect((await stream.next()).type).toBe('cluster');
    await clock.advance(13_000);
    await add(1, { grpc_retries: 1 });
    expect((await stream.next()).type).toBe('assignment');
    await clock.advance(reviewRoutesMs);
    expect((await stream.next()).routes).toMatchObject({ billing: route(1, null) });
  },
);

test.each([5, -1, 1.5, '', '2s', true, [1], {}])(
  'the value %j gets a warning, and counts as missing',
  async (value) => {
    const { xds, add } = await newRegistry();
    const metadata = { grpc_retries: value };
    const warnings = [{ field: 'metadata.grpc_retries', message: expect.stringContaining('from 0 to 4') }];
    expect(warningsFor({ interfaces: {}, metadata }, '')).toEqual(warnings);
    expect(warningsForUpdate({ name: 'billing', id: 'at-1', metadata }, '')).toEqual(warnings);
    await add(1, metadata);
    await add(2, { grpc_retries: 2 });
    expect((await xds.open().ask('listener', ['billing']).next()).routes).toMatchObject({ billing: route(null, null) });
  },
);

test.each([
  ['listener', []],
  ['cluster', []],
  ['cluster', ['*']],
] as const)('a request for every %s, with the names %j, is logged and gets no resource', async (type, names) => {
  const { xds } = await newRegistry();
  const stream = xds.open().ask(type, names).ask(type, names);
  expect((await stream.next()).resources).toEqual({});
  expect(xds.logged).toMatchObject([{ type, msg: expect.stringContaining('static cluster') }]);
});
