import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import Fastify from 'fastify';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient, type ServiceDefinition } from '../../../src/client/index.ts';
import { ownHost } from '../../../src/client/serve/own-host.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';

const billing = { name: 'billing', version: '1.0.0' };
let registry: TestRegistry;

beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

function newClient(): ManifestClient {
  const client = new ManifestClient(registry.url);
  onTestFinished(() => client.close());
  return client;
}

async function serviceWithOpenRequest(graceMs?: number) {
  const [client, server] = [newClient(), createServer().listen(0)];
  const service = await client.serve({ ...billing, server }, { graceMs });
  const answer = fetch(`${(await client.getService('billing')).interfaces.REST}`).then(
    (response) => response.text(),
    () => 'cut off',
  );
  const [, response] = await once(server, 'request');
  return { client, server, service, answer, response: response as ServerResponse };
}

test('a service is deregistered when its port closes, and finishes its open request', async () => {
  const listeners = process.listenerCount('SIGTERM');
  const { client, server, service, answer, response } = await serviceWithOpenRequest();
  const stopped = service.stop();
  await expect.poll(() => server.listening).toBe(false);
  expect(await client.getInstances('billing')).toEqual([]);
  response.end('invoice');
  expect(await answer).toBe('invoice');
  await stopped;
  expect(process.listenerCount('SIGTERM')).toBe(listeners);
});

test('a request that never ends is cut off after graceMs', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const { service, answer } = await serviceWithOpenRequest(10);
  await service.stop();
  expect(await answer).toBe('cut off');
  expect(warnings).toHaveBeenCalledWith(expect.stringContaining('raise graceMs'), 'ManifestStopWarning');
});

test('a connection without a request does not keep close from running', async () => {
  const [server, close] = [createServer().listen(0), vi.fn()];
  const service = await newClient().serve({ ...billing, server }, { close, graceMs: 3_000 });
  connect((server.address() as AddressInfo).port, '127.0.0.1').resume();
  await once(server, 'connection');
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await service.stop();
  expect(warnings).not.toHaveBeenCalled();
  expect(close).toHaveBeenCalled();
});

test('a Fastify application gets the environment and the zone, and its hooks run at the stop', async () => {
  vi.stubEnv('MANIFEST_ENVIRONMENT', 'staging').stubEnv('MANIFEST_ZONE', 'eu-1');
  const [client, app, closed] = [newClient(), Fastify(), [] as string[]];
  app.addHook('onClose', async () => void closed.push('app'));
  const serving = client.serve({ ...billing, server: app }, { close: () => closed.push('database') });
  const REST = await app.listen({ port: 0, host: '127.0.0.1' });
  const service = await serving;
  expect(await client.getService('billing')).toMatchObject({
    interfaces: { REST },
    metadata: { environment: 'staging', zone: 'eu-1' },
  });
  await service.stop();
  expect(closed).toEqual(['app', 'database']);
});

test.each([
  ['staging', 'staging', []],
  ['production', undefined, []],
  ['', undefined, [[expect.stringContaining('MANIFEST_ENVIRONMENT is empty'), expect.any(String)]]],
])(
  'with the variable set to %j, the other registrations get the environment %s',
  async (variable, environment, logged) => {
    vi.stubEnv('MANIFEST_ENVIRONMENT', variable);
    const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const [client, other] = [newClient(), { name: `other${variable}`, version: '1.0.0', interfaces: { CLI: 'other' } }];
    await client.register(other);
    await client.keepRegistered(other);
    expect((await client.getInstances(other.name)).map(({ metadata }) => metadata.environment)).toEqual([
      environment,
      environment,
    ]);
    expect(warnings.mock.calls).toEqual(logged);
  },
);

test.each([
  ['127.0.0.2', 'billing.test', '127.0.0.2'],
  ['0.0.0.0', 'billing.test', 'billing.test'],
  ['::', '[::1]', '::1'],
  ['::', '', '127.0.0.1'],
])('a server on %s with MANIFEST_ADDRESS=%s has the host %s', async (bound, variable, host) => {
  vi.stubEnv('MANIFEST_ADDRESS', variable);
  expect(await ownHost(bound, [registry.url, registry.grpcAddress])).toBe(host);
});

test.each([
  [{}, 'either "server" or "port"'],
  [{ server: () => {} }, 'app.listen()'],
  [{ port: '9000' }, 'must be a number'],
])('serve explains the mistake in %o', async (fields, advice) => {
  await expect(newClient().serve({ ...billing, ...fields } as ServiceDefinition)).rejects.toThrow(advice);
});
