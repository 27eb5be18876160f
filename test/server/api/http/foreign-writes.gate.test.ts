import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { endpoints, pathOf } from '../all-operations.ts';
import { validRegistration } from '../bad-input-cases.ts';
import { errorOf, send } from '../http.ts';
import { operatorFor, type RestTestServer, startInFront, startInside } from '../servers.ts';

const target = { name: validRegistration.name, id: 'one' };

const writes = endpoints
  .filter(({ method }) => method !== 'GET')
  .flatMap((endpoint) =>
    endpoint.prefixes.map((prefix) => ({
      method: endpoint.method,
      path: prefix + pathOf(endpoint, target),
      json: endpoint.body?.example,
    })),
  );

/** A browser sends a POST with these content types, or with none, without asking the server first. */
const simpleTypes = [
  'text/plain',
  'text/plain; application/json',
  'application/x-www-form-urlencoded',
  'multipart/form-data; boundary=application/json',
];

describe.each([
  ['a member', startInside],
  ['a gateway', startInFront],
])('at %s without tokens, another website', (_where, start) => {
  const origin = 'https://other.example';
  const asked: string[] = [];
  let server: RestTestServer;
  const state = async () => [(await send(server.url, { path: '/v1/services' })).body, [...asked]];
  let before: unknown;
  beforeAll(async () => {
    server = await start({ memberAddresses: () => ['http://localhost:8500'], operator: operatorFor(null, asked) });
    await server.fake.register({ ...validRegistration, ...target });
    before = await state();
  });
  afterAll(() => server.close());

  test.each(writes)('gets no permission in the preflight of $method $path', async ({ method, path }) => {
    const headers = { origin, 'access-control-request-method': method };
    const answer = await send(server.url, { method: 'OPTIONS', path, headers });
    expect(answer.headers).not.toHaveProperty('access-control-allow-origin');
  });

  test.each(writes)('cannot send $method $path under a host name of its own', async (write) => {
    const headers = { host: 'other.example:8500', origin: 'http://other.example:8500' };
    expect(errorOf(await send(server.url, { ...write, headers }))).toEqual({ error: 'forbidden', field: 'host' });
    expect(await state()).toEqual(before);
  });

  test.each(writes)('cannot replace $method $path by a request without a preflight', async ({ method, path, json }) => {
    const overriding = `${path}?_method=${method}`;
    for (const type of [...simpleTypes.map((each) => ({ 'content-type': each })), {}]) {
      const headers = { origin, 'x-http-method-override': method, ...type };
      for (const request of [{ path, body: JSON.stringify(json) }, { path }, { path: overriding }]) {
        const { status } = await send(server.url, { method: 'POST', headers, ...request });
        expect(status, JSON.stringify([type, request])).toBeGreaterThanOrEqual(400);
      }
    }
    await send(server.url, { path: overriding, headers: { origin } });
    expect(await state()).toEqual(before);
  });
});
