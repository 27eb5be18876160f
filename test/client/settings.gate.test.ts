import { afterEach, expect, test, vi } from 'vitest';
import { withId } from '../../src/client/calls/arguments.ts';
import { systemFacilities } from '../../src/client/calls/facilities.ts';
import { ManifestClient } from '../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../src/client/index.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

test('the gRPC client warns once that it ignores MANIFEST_URL, unless it has an address of its own', () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
  vi.stubEnv('MANIFEST_URL', 'http://127.0.0.1:9500');
  vi.stubEnv('MANIFEST_ENDPOINTS', '127.0.0.1:9502');
  new ManifestClient().close();
  vi.stubEnv('MANIFEST_ENDPOINTS', '');
  new ManifestClient('127.0.0.1:9502').close();
  expect(warnings).not.toHaveBeenCalled();
  new ManifestClient().close();
  new ManifestClient().close();
  const text = 'The gRPC client ignores MANIFEST_URL and connects to localhost:8502. Set MANIFEST_ENDPOINTS, too.';
  expect(warnings.mock.calls).toEqual([[text, 'ManifestSettingsWarning']]);
});

test('the error for a filter that is no list has an example for this filter', async () => {
  const client = new ManifestClient('127.0.0.1:1');
  await expect(client.list({ services: 'web' as never })).rejects.toThrow('such as ["billing"]');
  client.close();
});

test.each([ManifestClient, RestClient])('uses MANIFEST_AUTH_TOKEN if authToken is undefined (%#)', async (Client) => {
  // The client rejects this token before it sends anything.
  vi.stubEnv('MANIFEST_AUTH_TOKEN', 'two\nlines');
  using client = new Client(undefined, { authToken: undefined, timeoutMs: 100 });
  await expect(client.heartbeat({ name: 'a', id: 'a-1' })).rejects.toMatchObject({ field: 'authToken' });
});

test('generated ids differ although the program replaces Math.random', () => {
  vi.spyOn(Math, 'random').mockReturnValue(0.5);
  const newId = () => withId({ name: 'web' }, systemFacilities).id;
  expect(newId()).not.toBe(newId());
});

test('the options "timeout" and "token" are rejected with their correct names', async () => {
  const timeout = { timeout: 100 } as object;
  expect(() => new RestClient('http://127.0.0.1:1', { token: 'secret' } as object)).toThrow('Use "authToken".');
  using client = new RestClient('http://127.0.0.1:1');
  await expect(client.list({}, timeout)).rejects.toThrow('Use "timeoutMs".');
  await expect(client.waitFor(['web'], timeout)).rejects.toThrow('Use "timeoutMs".');
  await expect(client.follow().ready(timeout)).rejects.toThrow('Use "timeoutMs".');
});

test('a token or a time limit in place of the options is rejected', async () => {
  const message = 'The options must be an object';
  expect(() => new RestClient('http://127.0.0.1:1', 'secret' as never)).toThrow(message);
  expect(() => new ManifestClient('127.0.0.1:1', 'secret' as never)).toThrow(message);
  using client = new RestClient('http://127.0.0.1:1');
  await expect(client.waitFor(['web'], 500 as never)).rejects.toThrow(message);
  await expect(client.follow().ready(500 as never)).rejects.toThrow(message);
});

test.each([
  [{ ttl: { remove_after: 600 } }, 'Put "ttl" in the registration'],
  [{ instance_id: 'web-1' }, 'Put "id" in the registration'],
  [{ keep_trying: true }, 'Use "keepTrying".'],
])('a registration rejects the options %j of Python', async (options: object, message) => {
  using client = new RestClient('http://127.0.0.1:1');
  const web = { name: 'web', version: '1.0.0', interfaces: { REST: 'http://web' } };
  await expect(client.register(web, options)).rejects.toThrow(message);
  await expect(client.keepRegistered(web, options)).rejects.toThrow(message);
});

test.each(['lease_id', 'leaseId'])('a write rejects %s among its options', async (field) => {
  using client = new RestClient('http://127.0.0.1:1');
  const instance = { name: 'web', id: 'web-1' };
  const options: object = { [field]: 7 };
  const error = { code: 'invalid_parameter', field, message: expect.stringContaining('Put "lease_id" beside') };
  await expect(client.deregister(instance, options)).rejects.toMatchObject(error);
  await expect(client.heartbeat(instance, options)).rejects.toMatchObject(error);
  await expect(client.update({ ...instance, version: '2.0.0' }, options)).rejects.toMatchObject(error);
});
