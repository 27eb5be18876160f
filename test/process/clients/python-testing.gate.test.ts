import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { projectDirectory, startPython } from '../../harness/python.ts';
import { mistakenAddresses, usableAddresses } from '../../server/api/address-cases.ts';
import { validRegistration } from '../../server/api/bad-input-cases.ts';
import { send } from '../../server/api/http.ts';
import { type RestApi, restConformance } from '../../server/api/rest/rest-conformance.ts';

/**
 * Replaces the registry by a new one for each line, which is its token or empty, and prints the URL. A process for each
 * registry would take most of the CPU time.
 */
const program = `
import sys
from chora_manifest_client.testing import TestRegistry

registry = None
for line in sys.stdin:
    if registry:
        registry.stop()
    registry = TestRegistry(auth_token=line.strip() or None)
    print(registry.url, flush=True)
`;

let described: TestRegistry;
let registries: ReturnType<typeof startPython>;
let urls: AsyncIterator<string>;
beforeAll(async () => {
  described = await startTestRegistry();
  registries = startPython(['-c', program], { PYTHONPATH: `${projectDirectory}clients/python/src` });
  registries.stderr.pipe(process.stderr);
  urls = createInterface(registries.stdout)[Symbol.asyncIterator]();
});
afterAll(async () => {
  registries.stdin.end();
  await described.close();
});

async function start({ authToken = '' }: { readonly authToken?: string } = {}): Promise<RestApi> {
  registries.stdin.write(`${authToken}\n`);
  const { value } = await urls.next();
  return { url: value, describedAt: described.url, close: async () => {} };
}

// The skipped tests need details that a registry for tests omits, or a registry without its own instance of `manifest`.
restConformance('of the test registry for Python', start, [
  'with the words of a member',
  'broken HTTP',
  'a heartbeat that wants to see the result with it',
  'a read with how fresh it is',
  'a question asked before with 304 until something changes',
  'the same tag for the same question in another order, another for another question',
  'with the fields that were asked for, and whose they are',
  'health with 200, or with 503 and the reason',
  'whether it is alive and ready, in words or JSON, with and without /v1',
  'the cluster, with the hash where it is wanted',
  'the clients that watch a service',
  'the load of the members over time',
  'metrics with the numbers of services, requests and heartbeats',
  'with the request id that it was given, or with one of its own',
  'a missing dependency with 422 and which',
  'an error of the inside with 500 and nothing of the inside',
  'reads need none',
]);

describe.each(['a member', 'the test registry for Python'])('%s', (kind) => {
  let url: string;
  beforeEach(async () => {
    const registry = kind === 'a member' ? await startTestRegistry() : await start();
    url = registry.url;
    return () => registry.close();
  });
  const instance = '/v1/services/billing/billing-1';
  const registration = { method: 'POST', path: '/v1/services', json: validRegistration };

  test('reads a request body that is sent in chunks, after "100 Continue"', async () => {
    const headers = { 'content-type': 'application/json', expect: '100-continue' };
    const request = httpRequest(`${url}/v1/services`, { method: 'POST', headers });
    await once(request, 'continue');
    const text = JSON.stringify(validRegistration);
    request.write(text.slice(0, 20));
    request.end(text.slice(20));
    const [response] = await once(request, 'response');
    expect(response.resume().statusCode).toBe(201);
    // The same connection: nothing of the body is left in it.
    await once(response, 'end');
    expect((await send(url, { path: instance })).status).toBe(200);
  });

  test('warns about addresses that nobody can call, in registrations and updates', async () => {
    for (const [type, address, cause] of [...usableAddresses, ...mistakenAddresses]) {
      const interfaces = { [type]: address };
      const expected = cause && [{ field: `interfaces.${type}`, message: expect.stringContaining(cause) }];
      const registered = await send(url, { ...registration, json: { ...validRegistration, interfaces } });
      const updated = await send(url, { method: 'PATCH', path: instance, json: { interfaces } });
      for (const { status, body } of [registered, updated]) {
        expect([status < 300, (body as { readonly warnings?: unknown }).warnings], address).toEqual([true, expected]);
      }
    }
  });

  test.each([
    [{ version: 'v1.2' }, '1.2.0'],
    [{ name: 'My_Service' }, 'my-service'],
    [{ interfaces: { gRPC: 'fd00::7:9001' } }, '[fd00::7]:9001'],
  ])('suggests a valid value for %j', async (change, meant) => {
    const { body } = await send(url, { ...registration, json: { ...validRegistration, ...change } });
    expect(body).toMatchObject({ message: expect.stringContaining(`Did you mean "${meant}"?`) });
  });

  test('ignores build metadata in a range, and rejects a plus that became a space', async () => {
    await send(url, { ...registration, json: { ...validRegistration, version: '1.2.3+5' } });
    const find = (version: string) => send(url, { path: `/v1/services/billing/instances?version=${version}` });
    expect((await find('%5E1.2.3%2B4')).body).toMatchObject([{ version: '1.2.3+5' }]);
    expect((await find('1.2.3%2B4')).body).toEqual([]);
    expect((await find('1.2.3+5')).status).toBe(400);
  });

  test('counts only the instances of the environment in the catalog', async () => {
    const staging = { id: 'billing-2', version: '2.0.0', metadata: { environment: 'staging' } };
    for (const change of [{ metadata: { environment: 'production' } }, staging]) {
      await send(url, { ...registration, json: { ...validRegistration, ...change } });
    }
    const { body } = await send(url, { path: '/v1/catalog?environment=production' });
    expect(body).toMatchObject([{ versions: ['1.0.0'], instances: 1, instances_up: 1 }]);
  });

  test('lists a service in the overview if some interface has no instance of it to return', async () => {
    const services = { rest: { REST: 'http://billing' }, sql: { SQL: 'db:5432' }, tool: { CLI: 'tool:1' } };
    for (const [name, interfaces] of Object.entries(services)) {
      await send(url, { ...registration, json: { name, id: 'a', version: '1.0.0', interfaces } });
      await send(url, { method: 'PATCH', path: `/v1/services/${name}/a/maintenance`, json: { draining: true } });
    }
    const problem = { kind: 'unserved', unserved: { interfaces: ['consul'], states: ['draining'] } };
    expect((await send(url, { path: '/v1/overview' })).body).toMatchObject({
      problems: [
        { service: 'rest', ...problem },
        { service: 'sql', ...problem },
        // No interface needs a port of this service, but only a draining instance is left.
        { service: 'tool', kind: 'unserved' },
      ],
    });
  });

  test('lists a service in the overview if no candidate of an environment can lead', async () => {
    for (const id of ['production', 'staging']) {
      const json = { ...validRegistration, id, candidate: true, metadata: { environment: id } };
      await send(url, { ...registration, json });
    }
    await send(url, { method: 'PATCH', path: '/v1/services/billing/production/maintenance', json: { draining: true } });
    expect((await send(url, { path: '/v1/overview' })).body).toMatchObject({
      problems: [{ kind: 'unserved', unserved: { interfaces: ['consul', 'leader.production'], states: ['draining'] } }],
    });
  });

  test('refuses a drain below min_up unless it is forced, and warns of a min_up that guards nothing', async () => {
    const register = (id: string, min_up: unknown) =>
      send(url, { ...registration, json: { ...validRegistration, id, metadata: { min_up } } });
    const drain = (id: string, more = {}) =>
      send(url, { method: 'PATCH', path: `/v1/services/billing/${id}/maintenance`, json: { draining: true, ...more } });
    await register('a', '1');
    expect((await register('b', 'two')).body).toMatchObject({ warnings: [{ field: 'metadata.min_up' }] });
    expect((await drain('a', { min_up: 2 })).status).toBe(409);
    expect((await drain('a')).status).toBe(200);
    expect((await drain('b')).body).toMatchObject({
      error: 'too_few_instances',
      message: expect.stringMatching(/^billing needs 1 instance .+ a is draining since [\d:T-]+Z\. Try again/),
    });
    expect((await drain('b', { force: true })).status).toBe(200);
    const { body } = await send(url, { path: '/v1/history?limit=1' });
    expect(body).toMatchObject({ changes: [{ reason: 'forced below min_up 1' }] });
  });

  test('responds to a repeated write with the instance as it is now', async () => {
    const headers = { 'idempotency-key': 'one' };
    const update = { method: 'PATCH', path: instance, json: { version: '2.0.0' } };
    await send(url, { ...registration, headers });
    await send(url, { ...update, headers });
    await send(url, { ...update, json: { version: '3.0.0' } });
    expect((await send(url, { ...update, headers })).body).toMatchObject({ version: '3.0.0' });
    await send(url, { method: 'DELETE', path: instance });
    expect((await send(url, { ...update, headers })).status).toBe(410);
    expect((await send(url, { ...registration, headers })).body).toMatchObject({ status: 'down' });
  });
});
