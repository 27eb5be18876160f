import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import http2 from 'node:http2';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import Fastify from 'fastify';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient, type ServeOptions, type ServiceDefinition } from '../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';

/** No test lasts this long, so a stop that waits for the grace fails its test. */
const endlessMs = 3_600_000;

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());
afterEach(() => void vi.restoreAllMocks());

function serve(server: ServiceDefinition['server'], options: ServeOptions) {
  const client = new ManifestClient(registry.url);
  onTestFinished(() => client.close());
  return client.serve({ name: 'billing', version: '1.0.0', server }, { graceMs: endlessMs, ...options });
}

const portOf = (server: Server): number => (server.address() as AddressInfo).port;
const urlOf = (server: Server): string => `http://127.0.0.1:${portOf(server)}/`;

async function upgrade(server: Server): Promise<[caller: Socket, accepted: Socket]> {
  const caller = connect(portOf(server), '127.0.0.1');
  caller.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  return [caller, (await once(server, 'upgrade'))[1]];
}

test('the port stays open while requests arrive, but only for a third of the grace', async () => {
  const server = createServer((_, response) => response.end()).listen(0);
  const service = await serve(server, { graceMs: 3_000 });
  const [url, warnings] = [urlOf(server), vi.spyOn(process, 'emitWarning').mockReturnValue()];
  await fetch(url);
  const [beganMs, stopped] = [performance.now(), service.stop()];
  while (server.listening) await fetch(url, { method: 'POST' }).catch(() => {});
  expect(performance.now() - beganMs).toBeGreaterThanOrEqual(1_000);
  await stopped;
  expect(warnings).not.toHaveBeenCalled();
});

test('close runs after the stream of a POST, and can end a WebSocket; a GET stream of events is cut off', async () => {
  const server = createServer((_, response) => {
    response.writeHead(200, { 'Content-Type': 'text/event-stream' }).write('data: 1\n\n');
  }).listen(0);
  const close = vi.fn(() => accepted.end('going away'));
  const service = await serve(server, { close });
  const [caller, accepted] = await upgrade(server);
  const [goodbye, events] = [text(caller), (await fetch(urlOf(server))).text().catch(() => 'cut off')];
  const result = fetch(urlOf(server), { method: 'POST' }).then((response) => response.text());
  const response: ServerResponse = (await once(server, 'request'))[1];
  const sweeps = vi.spyOn(server, 'closeIdleConnections');
  const stopped = service.stop();
  await expect.poll(() => sweeps.mock.calls.length, { timeout: 20_000 }).toBeGreaterThan(3);
  expect(close).not.toHaveBeenCalled();
  response.end('data: 2\n\n');
  await stopped;
  expect(await Promise.all([result, goodbye, events])).toEqual(['data: 1\n\ndata: 2\n\n', 'going away', 'cut off']);
});

test('a WebSocket keeps neither the hooks of Fastify nor close from running', async () => {
  const [app, closed] = [Fastify(), [] as string[]];
  await app.addHook('onClose', async () => void closed.push('app')).listen({ port: 0, host: '127.0.0.1' });
  const service = await serve(app, { close: () => closed.push('database') });
  const [caller] = await upgrade(app.server);
  await Promise.all([service.stop(), text(caller)]);
  expect(closed).toEqual(['app', 'database']);
});

test('close is awaited after a request has used up the grace', async () => {
  vi.spyOn(process, 'emitWarning').mockReturnValue();
  const [server, finished] = [createServer().listen(0), vi.fn()];
  const service = await serve(server, { graceMs: 10, close: () => answer.then(() => setImmediate()).then(finished) });
  const answer = fetch(urlOf(server)).catch(() => {});
  await once(server, 'request');
  await service.stop();
  expect(finished).toHaveBeenCalled();
});

test('an idle session of HTTP/2 does not hold the stop', async () => {
  const server = http2.createServer((_, response) => response.end('ok')).listen(0);
  const service = await serve(server, {});
  const session = http2.connect(urlOf(server));
  expect(await text(session.request())).toBe('ok');
  await Promise.all([service.stop(), once(session, 'close')]);
});
