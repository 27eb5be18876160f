import { get } from 'node:http';
import { connect } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { recordsJson } from '../../../../src/server/api/record-json.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { sendRaw } from '../http.ts';
import { type RestTestServer, startInFront, startInside, type TestServerSettings } from '../servers.ts';

const servers: RestTestServer[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await server.close();
});

const count = 1_500;

async function started(start: typeof startInside, settings: TestServerSettings = {}): Promise<RestTestServer> {
  const fake = new FakeRegistry();
  const metadata = { description: 'ü'.repeat(300) };
  for (let i = 0; i < count; i++) {
    await fake.register({ name: 'web', id: `web-${i}`, version: '1.0.0', interfaces: { CLI: 'web' }, metadata });
  }
  const server = await start(settings, fake);
  servers.push(server);
  return server;
}

test.each([
  ['inside a member', startInside],
  ['in front of a member', startInFront],
])('an answer longer than any page comes whole, %s', async (_place, start) => {
  const { url, fake } = await started(start);
  const response = await fetch(`${url}/v1/services/web/instances`);
  expect(response.status).toBe(200);
  expect(response.headers.get('content-type')).toBe('application/json; charset=utf-8');
  const { value } = await fake.getInstances('web', {});
  expect(value).toHaveLength(count);
  expect(await response.json()).toEqual(JSON.parse(JSON.stringify(value)));
  const again = await fetch(`${url}/v1/services/web/instances`, {
    headers: { 'if-none-match': response.headers.get('etag') ?? '' },
  });
  expect(again.status).toBe(304);
});

test('long responses are built one after the other when all of them would take too much memory', async () => {
  const { url, fake } = await started(startInside);
  fake.listBytes = Number.POSITIVE_INFINITY;
  const letGo = fake.hold();
  const responses = Array.from({ length: 10 }, () => fetch(`${url}/v1/services?limit=1000`));
  await fake.held(2);
  // All of them have arrived after so many others.
  for (let i = 0; i < 20; i++) await (await fetch(`${url}/livez`)).text();
  await fake.held(2);
  letGo();
  for (const response of await Promise.all(responses)) expect(await response.json()).toHaveLength(1_000);
});

test('unread responses count as held memory, and do not delay the responses to others', async () => {
  const budget = new Budget({ heldBytes: Number.POSITIVE_INFINITY });
  const { url, fake } = await started(startInside, { budget });
  fake.listBytes = Number.POSITIVE_INFINITY;
  const { hostname, port } = new URL(url);
  const request = 'GET /v1/services/web/instances HTTP/1.1\r\nHost: localhost\r\n\r\n';
  const unread = Array.from({ length: 4 }, () => {
    const socket = connect(Number(port), hostname).pause();
    socket.on('error', () => {});
    // More than the buffers of the connection take.
    socket.write(request.repeat(40));
    return socket;
  });
  await expect.poll(() => budget.held.bytes).toBeGreaterThan(4 * 2 ** 20);
  const response = await fetch(`${url}/v1/services?limit=1000`);
  expect(await response.json()).toHaveLength(1_000);
  for (const socket of unread) socket.destroy();
});

test('a page reports how long it is', async () => {
  const { url } = await started(startInside);
  const response = await fetch(`${url}/v1/services?limit=1000`, { headers: { 'accept-encoding': 'identity' } });
  const text = await response.arrayBuffer();
  expect(response.headers.get('content-length')).toBe(String(text.byteLength));
});

test('HEAD has the headers of a long answer and nothing else', async () => {
  const { url } = await started(startInside);
  const response = await fetch(`${url}/v1/services/web/instances`, { method: 'HEAD' });
  expect(response.status).toBe(200);
  expect(response.headers.get('etag')).toMatch(/^W\//);
  expect(await response.text()).toBe('');
});

test.each(['identity', 'gzip'])('HEAD does not encode a long answer that nobody gets (%s)', async (encoding) => {
  const { url } = await started(startInside);
  const encoded = vi.spyOn(recordsJson, 'next');
  onTestFinished(() => encoded.mockRestore());
  const encodingsAfter = async (...methods: readonly string[]) => {
    encoded.mockClear();
    for (const method of methods) {
      await (await fetch(`${url}/v1/services/web`, { method, headers: { 'accept-encoding': encoding } })).text();
    }
    return encoded.mock.calls.length;
  };
  const ofGet = await encodingsAfter('GET');
  expect(ofGet).toBeGreaterThan(0);
  expect(await encodingsAfter('HEAD', 'GET')).toBe(ofGet);
});

test('a client of HTTP/1.0 gets a long answer up to the end of its connection', async () => {
  const { url } = await started(startInside);
  const text = await sendRaw(url, 'GET /v1/services/web HTTP/1.0\r\nHost: localhost\r\n\r\n');
  const body = JSON.parse(text.slice(text.indexOf('\r\n\r\n')));
  expect(body).toHaveLength(count);
});

test('a client that goes away in the middle of a long answer leaves nothing behind', async () => {
  const { url, metrics } = await started(startInside);
  await new Promise<void>((resolve) => {
    const request = get(`${url}/v1/services/web/instances`, (response) => {
      response.once('data', () => {
        request.destroy();
        resolve();
      });
    });
    request.on('error', () => {});
  });
  // The member goes on serving, and the answer that nobody took is counted as such.
  await expect.poll(async () => (await metrics.render()).includes('status="499"')).toBe(true);
  expect((await fetch(`${url}/v1/services/web/web-1`)).status).toBe(200);
});
