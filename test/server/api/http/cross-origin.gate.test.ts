import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { validRegistration } from '../bad-input-cases.ts';
import { send } from '../http.ts';
import { type RestTestServer, startInFront, startInside } from '../servers.ts';

const onOneMachine = ['http://localhost:8510', 'http://localhost:8500', 'http://localhost:8520'];
const onThreeMachines = ['http://10.0.0.2:8500', 'http://10.0.0.1:8500', 'http://node-3.example:8500'];

/** @param addresses this member's first @param host of the request */
const served = [
  ['another member', 'http://localhost:8500', 'localhost:8510', onOneMachine],
  ['another member under another name of the machine', 'http://127.0.0.1:8500', 'localhost:8510', onOneMachine],
  ['another member in a container of this machine', 'http://10.9.9.9:8500', '10.9.9.9:8510', onOneMachine],
  ['a member on another machine', 'http://10.0.0.1:8500', '10.0.0.2:8500', onThreeMachines],
  ['a member with a host name', 'http://node-3.example:8500', '10.0.0.2:8500', onThreeMachines],
  ['a member under a configured name', 'http://manifest.example:8500', '10.0.0.2:8500', onThreeMachines],
] as const;

const foreign = [
  ['another program on this machine', 'http://localhost:3000', 'localhost:8510', onOneMachine],
  ['a program on the machine of the browser', 'http://localhost:8500', '10.9.9.9:8510', onOneMachine],
  ['another host with the port of a member', 'http://attacker.example:8500', 'localhost:8510', onOneMachine],
  ['another host below localhost', 'http://localhost.attacker.example:8500', 'localhost:8510', onOneMachine],
  ['another scheme', 'https://10.0.0.1:8500', '10.0.0.2:8500', onThreeMachines],
  ['loopback, for members on other machines', 'http://localhost:8500', '10.0.0.2:8500', onThreeMachines],
  ['a sandbox', 'null', '10.0.0.2:8500', onThreeMachines],
  ['a member that has no address', 'http://10.0.0.1:8500', '10.0.0.2:8500', ['', '']],
] as const;

describe('a page that was served by', () => {
  let server: RestTestServer;
  let addresses: readonly string[] = [];
  beforeAll(async () => {
    server = await startInside({ allowedHosts: ['manifest.example'], memberAddresses: () => addresses });
  });
  afterAll(() => server.close());

  test.each(served)('%s may read', async (_what, origin, host, members) => {
    addresses = members;
    const { status, headers } = await send(server.url, { path: '/v1/services', headers: { origin, host } });
    expect([status, headers['access-control-allow-origin'], headers['access-control-expose-headers']]).toEqual([
      200,
      origin,
      '*',
    ]);
    expect(headers.vary).toBe('origin, accept-encoding');
  });

  test.each(foreign)('%s gets no permission', async (_what, origin, host, members) => {
    addresses = members;
    const { headers } = await send(server.url, { path: '/v1/services', headers: { origin, host } });
    expect(headers).not.toHaveProperty('access-control-allow-origin');
    expect(headers.vary).toBe('origin, accept-encoding');
  });

  test.each(['host', 'origin'])('a host with a very long name is rejected: %s', async (field) => {
    addresses = onOneMachine;
    const name = '%E4%B8%80'.repeat(1_000);
    const headers = { host: 'localhost:8510', [field]: field === 'host' ? name : `http://${name}` };
    expect(await send(server.url, { path: '/livez', headers })).toMatchObject({ status: 400, body: { field } });
  });

  describe('another member', () => {
    const headers = { origin: 'http://localhost:8500', host: 'localhost:8510' };
    beforeAll(() => {
      addresses = onOneMachine;
    });

    test('can send the headers of the clients with a read', async () => {
      const preflight = { ...headers, 'access-control-request-method': 'GET' };
      const answer = await send(server.url, { method: 'OPTIONS', path: '/v1/services', headers: preflight });
      expect(answer.status).toBe(204);
      expect(answer.headers).toMatchObject({
        'access-control-allow-origin': headers.origin,
        'access-control-allow-headers':
          'authorization, if-none-match, last-event-id, x-manifest-own-environment, x-request-id',
      });
    });

    test('can follow a watch, and sees why a request failed', async () => {
      server.fake.watchFailure = new RegistryError('service_unavailable', 'This member is stopping.');
      const watch = await send(server.url, { path: '/v1/watch', headers });
      const absent = await send(server.url, { path: '/v1/services/absent', headers });
      expect([watch.status, absent.status]).toEqual([200, 404]);
      for (const answer of [watch, absent]) {
        expect(answer.headers).toMatchObject({ 'access-control-allow-origin': headers.origin });
      }
    });

    test('gets no permission to write', async () => {
      for (const method of ['POST', 'PUT', 'PATCH', 'DELETE']) {
        const preflight = { ...headers, 'access-control-request-method': method };
        const answer = await send(server.url, { method: 'OPTIONS', path: '/v1/services', headers: preflight });
        expect([method, answer.status]).toEqual([method, 405]);
        expect(answer.headers).not.toHaveProperty('access-control-allow-origin');
      }
      const write = await send(server.url, { method: 'POST', path: '/v1/services', json: validRegistration, headers });
      expect(write.headers).not.toHaveProperty('access-control-allow-origin');
    });
  });
});

test('a gateway in front of a cluster gives no page of another origin permission', async () => {
  const server = await startInFront();
  const headers = { origin: 'http://localhost:8500', host: 'localhost:8500' };
  expect((await send(server.url, { path: '/v1/services', headers })).headers).not.toHaveProperty(
    'access-control-allow-origin',
  );
  await server.close();
});
