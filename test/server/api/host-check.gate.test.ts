import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { createRestServer } from '../../../src/server/api/rest/server.ts';
import { validRegistration } from './bad-input-cases.ts';
import { FakeRegistry } from './fake-registry.ts';
import { errorOf, type HttpRequest, send, sendRaw } from './http.ts';
import { type RestTestServer, startInFront, startInside } from './servers.ts';

const foreign = 'attacker.example:8500';
const register: HttpRequest = { method: 'POST', path: '/v1/services', json: validRegistration };

const ownHosts = [
  ['localhost', 'localhost:8500'],
  ['localhost without a port', 'localhost'],
  ['localhost in capitals', 'LocalHost:8500'],
  ['localhost as a fully qualified name', 'localhost.:8500'],
  ['a name below localhost', 'registry.localhost:8500'],
  ['an IPv4 address', '10.1.2.3:8500'],
  ['an IPv4 address without a port', '127.0.0.1'],
  ['an IPv6 address', '[::1]:8500'],
  ['an IPv6 address without a port', '[fe80::1]'],
  ['a configured name', 'Registry.Example:443'],
] as const;

const foreignHosts = [
  ['another name', foreign],
  ['a name that begins with an address', '127.0.0.1.attacker.example:8500'],
  ['a name that begins with localhost', 'localhost.attacker.example'],
  ['a name that ends with localhost', 'notlocalhost'],
  ['a name below a configured one', 'a.registry.example'],
  ['what is no host name', 'localhost:8500@attacker.example'],
] as const;

describe.each([
  ['inside a member', startInside],
  ['in front of a cluster', startInFront],
])('a gateway on loopback %s', (_where, start) => {
  let testServer: RestTestServer;
  beforeEach(async () => {
    testServer = await start({ allowedHosts: ['registry.example'] });
  });
  afterEach(() => testServer.close());

  test.each(ownHosts)('serves a page under %s', async (_what, host) => {
    const headers = { host, origin: `http://${host}` };
    expect(
      await send(testServer.url, { ...register, headers: { 'content-type': 'application/json', ...headers } }),
    ).toMatchObject({ status: 201 });
    expect(await send(testServer.url, { path: '/v1/services', headers: { host } })).toMatchObject({ status: 200 });
  });

  test.each(foreignHosts)('rejects reads and writes under %s', async (_what, host) => {
    const error = { error: 'forbidden', field: 'host' };
    for (const path of ['/v1/services', '/v1/watch', '/v1/openapi.json', '/docs', '/metrics', '/nothing']) {
      const answer = await send(testServer.url, { path, headers: { host } });
      expect([path, answer.status, errorOf(answer)]).toEqual([path, 403, error]);
    }
    const answer = await send(testServer.url, { ...register, headers: { host, origin: `http://${host}` } });
    expect([answer.status, errorOf(answer)]).toEqual([403, error]);
    expect(answer.text).toContain('--allowed-hosts');
    expect(answer.headers).not.toHaveProperty('access-control-allow-origin');
  });

  test('serves clients of HTTP/1.0, which name no host', async () => {
    expect(await sendRaw(testServer.url, 'GET /livez HTTP/1.0\r\n\r\n')).toMatch(/^HTTP\/1.1 200 /);
  });

  test('gives a page of another origin no permission to read or write', async () => {
    const headers = { host: 'localhost', origin: 'https://attacker.example' };
    const preflight = { ...headers, 'access-control-request-method': 'PUT' };
    const answers = [
      await send(testServer.url, { method: 'OPTIONS', path: '/v1/heartbeat', headers: preflight }),
      await send(testServer.url, { ...register, headers: { ...headers, 'content-type': 'text/plain' } }),
      await send(testServer.url, { path: '/v1/services', headers }),
    ];
    expect(answers.map(({ status }) => status)).toEqual([405, 415, 200]);
    for (const answer of answers) expect(answer.headers).not.toHaveProperty('access-control-allow-origin');
  });
});

describe('a gateway that listens beyond loopback', () => {
  const folder = mkdtempSync(join(tmpdir(), 'manifest-host-'));
  const socketPath = join(folder, 'rest');
  const fake = new FakeRegistry();
  const app = createRestServer({
    registry: fake,
    cluster: fake,
    authToken: null,
    passTokenOn: false,
    allowedHosts: ['registry.example'],
    logger: pino({ level: 'silent' }),
  });
  beforeAll(() => app.listen({ path: socketPath }));
  afterAll(async () => {
    await app.close();
    rmSync(folder, { recursive: true, force: true });
  });

  const statusOf = (
    method: string,
    headers: Record<string, string>,
    path = method === 'GET' ? '/v1/services' : '/v1/services/none/none',
  ): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const agent = new Agent({ keepAlive: true });
      request({ socketPath, method, path, headers, agent }, (response) => {
        response.resume();
        resolve(response.statusCode);
      })
        .on('error', reject)
        .end();
    });

  test('serves other containers under any name, and rejects the writes of pages', async () => {
    expect(await statusOf('GET', { host: 'node-1:8500' })).toBe(200);
    expect(await statusOf('DELETE', { host: 'node-1:8500' })).toBe(404);
    expect(await statusOf('DELETE', { host: foreign, origin: `http://${foreign}` })).toBe(403);
    expect(await statusOf('DELETE', { host: foreign, origin: 'null' })).toBe(403);
    expect(await statusOf('DELETE', { host: foreign, origin: 'chrome-extension://abc' })).toBe(403);
    expect(await statusOf('DELETE', { host: '10.0.0.1:8500', origin: 'https://ui.example' })).toBe(404);
  });

  const chrome =
    'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36';
  const browsers: readonly Record<string, string>[] = [
    { 'user-agent': chrome },
    { 'user-agent': 'curl/8.5.0', 'accept-language': '*' },
    { 'sec-fetch-site': 'same-origin', 'sec-fetch-mode': 'cors' },
    { origin: `http://${foreign}` },
  ];

  test.each(browsers)('rejects the reads of a browser with %o under a foreign name', async (headers) => {
    for (const path of ['/v1/services', '/v1/services/billing', '/v1/history', '/metrics'])
      expect(await statusOf('GET', { ...headers, host: foreign }, path), path).toBe(403);
  });

  test.each(browsers)('serves a browser with %o under an allowed name', async (headers) => {
    for (const host of ['registry.example', '10.0.0.1:8500', '[fd00::1]:8500', 'localhost:8500'])
      expect(await statusOf('GET', { ...headers, host }), host).toBe(200);
  });

  test.each<[string, Record<string, string>]>([
    ['the fetch of Node.js', { 'accept-language': '*', 'sec-fetch-mode': 'cors', 'user-agent': 'node' }],
    ['PowerShell', { 'user-agent': 'Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1' }],
    ['an editor', { 'user-agent': chrome, origin: 'vscode-file://vscode-app' }],
    ['a browser behind a host agent', { 'user-agent': chrome, via: '1.1 manifest-agent-0a1b2c3d' }],
  ])('serves %s under any name', async (_who, headers) => {
    expect(await statusOf('GET', { ...headers, host: 'node-1:8500' })).toBe(200);
  });
});
