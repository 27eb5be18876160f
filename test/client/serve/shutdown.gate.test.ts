import { once } from 'node:events';
import { createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import tls from 'node:tls';
import Fastify from 'fastify';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { ManifestClient, type ServeOptions, type ServiceDefinition } from '../../../src/client/index.ts';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';

/** No test lasts this long, so a stop that waits for the grace fails its test. */
const endlessMs = 3_600_000;

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());
afterEach(() => void vi.restoreAllMocks());

function serve(server: ServiceDefinition['server'], options: ServeOptions, name = 'billing') {
  const client = new ManifestClient(registry.url);
  onTestFinished(() => client.close());
  return client.serve({ name, version: '1.0.0', server }, { graceMs: endlessMs, ...options });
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

test('close runs after the stream of a POST, and can end a WebSocket; the GET stream of an MCP client is cut off', async () => {
  const server = createServer((_, response) => {
    response.writeHead(200, { 'Content-Type': 'text/event-stream' }).write('data: 1\n\n');
  }).listen(0);
  const close = vi.fn(() => accepted.end('going away'));
  const service = await serve(server, { close });
  const [caller, accepted] = await upgrade(server);
  const notifications = await fetch(urlOf(server), { headers: { 'mcp-session-id': '7' } });
  const [goodbye, events] = [text(caller), notifications.text().catch(() => 'cut off')];
  const result = fetch(urlOf(server), { method: 'POST' }).then((response) => response.text());
  const response: ServerResponse = (await once(server, 'request'))[1];
  const sweeps = vi.spyOn(server, 'closeIdleConnections');
  const stopped = service.stop();
  await expect.poll(() => sweeps.mock.calls.length).toBeGreaterThan(3);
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

/** Sends an event every 50 ms, and ends after `count` events. */
function sendEvents(response: Pick<ServerResponse, 'writeHead' | 'write' | 'end' | 'once'>, count: number): void {
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  let sent = 0;
  const timer = setInterval(
    () => (++sent > count ? response.end('data: done\n\n') : response.write('data: 1\n\n')),
    50,
  );
  response.once('close', () => clearInterval(timer));
}

test('a GET stream of events that is still sending may finish before the clean-up', async () => {
  const server = createServer((_, response) => sendEvents(response, 80)).listen(0);
  const close = vi.fn(() => response.writableEnded);
  const service = await serve(server, { close });
  const [[, response], answer] = await Promise.all([once(server, 'request'), fetch(urlOf(server))]);
  const [events] = await Promise.all([answer.text(), service.stop()]);
  expect(events).toMatch(/done\n\n$/);
  expect(close).toHaveReturnedWith(true);
});

function skipTime(skippedMs: number): void {
  vi.spyOn(systemFacilities, 'monotonicMs').mockImplementation(() => performance.now() + skippedMs);
}

/** Makes the open streams older than the grace. */
const skipGrace = (): void => skipTime(2 * endlessMs);

test.each([
  ['a GET stream of events', {}],
  ['the resumed response of an MCP server', { 'mcp-session-id': '7', 'last-event-id': '3' }],
])('%s may pause until after the clean-up has begun, while an old silent feed is cut off', async (_, headers) => {
  const server = createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\n\n');
  }).listen(0);
  const close = vi.fn();
  const service = await serve(server, { close });
  const feed = (await fetch(`${urlOf(server)}feed`)).text();
  skipGrace();
  const [[, response], answer] = await Promise.all([once(server, 'request'), fetch(urlOf(server), { headers })]);
  const [events, stopped] = [answer.text().catch(() => 'cut off'), service.stop()];
  await expect.poll(() => server.listening).toBe(false);
  skipTime(2.5 * endlessMs);
  await expect(feed).rejects.toThrow('terminated');
  expect(close).toHaveBeenCalled();
  response.end('data: done\n\n');
  await stopped;
  expect(await events).toBe('data: 1\n\ndata: done\n\n');
});

test.each([
  ['sends only now and then', true],
  ['is silent', false],
])('a busy feed that %s is cut off with its young subscribers', async (_, sends) => {
  const server = createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
  }).listen(0);
  const service = await serve(server, {});
  const [[, response], old] = await Promise.all([once(server, 'request'), fetch(urlOf(server))]);
  skipGrace();
  if (sends) response.write(': still here\n\n');
  const young = await fetch(urlOf(server));
  skipTime(2 * endlessMs + 15_000);
  await Promise.all([...[old, young].map((each) => expect(each.text()).rejects.toThrow('terminated')), service.stop()]);
});

test('the only subscriber of a quiet feed is cut off if an earlier one has outlasted the grace', async () => {
  const server = createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
  }).listen(0);
  const service = await serve(server, {});
  const subscribe = async (path: string) => {
    const [[, response], answer] = await Promise.all([once(server, 'request'), fetch(urlOf(server) + path)]);
    return { response, answer, leave: () => Promise.all([once(response, 'close'), answer.body?.cancel()]) };
  };
  const earlier = await subscribe('feed');
  skipGrace();
  await earlier.leave();
  await (await subscribe('job')).leave();
  const [feed, job] = [await subscribe('feed'), await subscribe('job')];
  const [result, stopped] = [job.answer.text(), service.stop()];
  await expect.poll(() => server.listening).toBe(false);
  skipTime(2.5 * endlessMs);
  await expect(feed.answer.text()).rejects.toThrow('terminated');
  job.response.end('data: done\n\n');
  await stopped;
  expect(await result).toBe('data: done\n\n');
});

test('a feed with a stream that is older than the grace is cut off at once, while another young stream finishes', async () => {
  const server = createServer(({ url }, response) => sendEvents(response, url === '/feed' ? Infinity : 40)).listen(0);
  const service = await serve(server, {});
  const feed = (await fetch(`${urlOf(server)}feed`)).text();
  skipGrace();
  const youngFeed = (await fetch(`${urlOf(server)}feed`)).text();
  const answer = (await fetch(urlOf(server))).text();
  await Promise.all([...[feed, youngFeed].map((each) => expect(each).rejects.toThrow('terminated')), service.stop()]);
  expect(await answer).toMatch(/done\n\n$/);
});

test('a stream that is older than the grace finishes if its route has finished one before', async () => {
  const eventCounts: Record<string, number> = { '/jobs/first/log': 1, '/jobs/second/log?all': 80, '/feed': Infinity };
  const server = createServer(({ url = '' }, response) => sendEvents(response, eventCounts[url] ?? 0)).listen(0);
  const service = await serve(server, {});
  await (await fetch(`${urlOf(server)}jobs/first/log`)).text();
  const log = (await fetch(`${urlOf(server)}jobs/second/log?all`)).text();
  const feed = (await fetch(`${urlOf(server)}feed`)).text();
  skipGrace();
  const [events] = await Promise.all([log, expect(feed).rejects.toThrow('terminated'), service.stop()]);
  expect(events).toMatch(/done\n\n$/);
});

test('an old silent stream does not make a feed of its URL', async () => {
  const server = createServer(({ headers }, response) => {
    if (headers['last-event-id']) sendEvents(response, 80);
    else response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
  }).listen(0);
  const service = await serve(server, {});
  const silent = (await fetch(urlOf(server))).text();
  skipGrace();
  const resumed = (await fetch(urlOf(server), { headers: { 'last-event-id': '7' } })).text();
  const [events] = await Promise.all([resumed, expect(silent).rejects.toThrow('terminated'), service.stop()]);
  expect(events).toMatch(/done\n\n$/);
});

type Subscribe = (url: string) => Promise<Readable>;

const subscribeOverHttp1: Subscribe = async (url) => (await once(get(url), 'response'))[0];

const subscribeOverHttp2: Subscribe = async (url) => {
  const session = http2.connect(url).on('error', () => {});
  return session.request();
};

test.each([
  ['HTTP/1.1', () => createServer(), subscribeOverHttp1],
  ['HTTP/2', () => http2.createServer(), subscribeOverHttp2],
])('a feed over %s stays a feed although it ends the streams of callers that have left', async (_, create, call) => {
  const server: Server = create().listen(0);
  const closed: Promise<unknown>[] = [];
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    sendEvents(response, Number.POSITIVE_INFINITY);
    request.once('close', () => response.end());
    closed.push(once(response, 'close'));
  });
  const service = await serve(server, {});
  const leaving = await call(urlOf(server));
  await once(leaving, 'data');
  leaving.destroy();
  await closed[0];
  const staying = await call(urlOf(server));
  await once(staying, 'data');
  skipGrace();
  await Promise.all([expect(text(staying)).rejects.toThrow(), service.stop()]);
});

test('the clean-up of one of two names waits for a GET stream of events that is still sending', async () => {
  const server = createServer((_, response) => sendEvents(response, 30)).listen(0);
  const close = vi.fn(() => response.writableEnded);
  const [old, kept] = [await serve(server, { close }, 'mailer'), await serve(server, {}, 'notify')];
  const [[, response], answer] = await Promise.all([once(server, 'request'), fetch(urlOf(server))]);
  // The garbage collector would cancel a response that nobody reads.
  const [events] = await Promise.all([answer.text(), old.stop()]);
  expect(events).toMatch(/done\n\n$/);
  expect(close).toHaveReturnedWith(true);
  await kept.stop();
});

test('a stream that sends for ever uses the grace, but the hooks of Fastify and close do not wait for its end', async () => {
  const [app, warnings] = [Fastify(), vi.spyOn(process, 'emitWarning').mockReturnValue()];
  let stream: ServerResponse;
  app.get('/', (_, reply) => {
    stream = reply.hijack().raw;
    sendEvents(stream, Number.POSITIVE_INFINITY);
  });
  await app.addHook('onClose', async () => void stream.write('app\n')).listen({ port: 0, host: '127.0.0.1' });
  const service = await serve(app, { graceMs: 7_000, close: () => stream.write('database\n') });
  const { body } = await fetch(`${urlOf(app.server)}?token=secret`);
  let events = '';
  const read = async () => {
    for await (const chunk of body ?? []) events += Buffer.from(chunk);
  };
  await Promise.all([expect(read()).rejects.toThrow('terminated'), service.stop()]);
  expect(events).toMatch(/app\n.*database\ndata: 1/s);
  expect(warnings.mock.calls).toEqual([
    [expect.stringMatching(/stream of events at \/ until .* end it in the option close/), 'ManifestStopWarning'],
  ]);
});

const certificate = issueClientPortCertificate('s'.repeat(32), ['billing']);
const sendForEver = (_: unknown, response: unknown) => sendEvents(response as ServerResponse, Number.POSITIVE_INFINITY);

function overHttp10(socket: Socket): Socket {
  socket.write('GET / HTTP/1.0\r\n\r\n');
  return socket;
}

test.each<[string, () => Server, (server: Server) => NodeJS.ReadableStream]>([
  ['HTTP/1.0', () => createServer(sendForEver), (server) => overHttp10(connect(portOf(server), '127.0.0.1'))],
  [
    'HTTP/1.0 with TLS',
    () => https.createServer(certificate, sendForEver),
    (server) => overHttp10(tls.connect({ port: portOf(server), host: '127.0.0.1', rejectUnauthorized: false })),
  ],
  [
    'HTTP/2',
    () => http2.createServer(sendForEver),
    (server) =>
      http2
        .connect(urlOf(server))
        .on('error', () => {})
        .request(),
  ],
])('a caller over %s gets an error when its stream is cut off', async (_title, create, call) => {
  const server = create().listen(0);
  const service = await serve(server, { graceMs: 10 });
  const stream = call(server);
  const ended = once(stream, 'end').then(
    () => 'complete',
    () => 'cut off',
  );
  await once(stream, 'data');
  await service.stop();
  expect(await ended).toBe('cut off');
});

test('the stop of one name leaves the server and a shared clean-up to the other name', async () => {
  const [server, close] = [createServer((_, response) => response.end('ok')).listen(0), vi.fn()];
  const [old, kept] = [await serve(server, { close }, 'mailer'), await serve(server, { close }, 'notify')];
  await old.stop();
  const call = (mark: string) => fetch(urlOf(server), { headers: { 'manifest-service': mark } });
  const response = await call('notify');
  expect([response.status, response.headers.get('connection')]).toEqual([200, 'keep-alive']);
  expect((await call('mailer')).status).toBe(421);
  expect(close).not.toHaveBeenCalled();
  await kept.stop();
  expect([server.listening, close.mock.calls.length]).toEqual([false, 1]);
});

test.each([
  ['one name', 1],
  ['both names at once', 2],
])('the clean-up at the stop of %s waits for an open request', async (_title, count) => {
  const server = createServer().listen(0);
  const ends: boolean[] = [];
  const services = [];
  for (const name of ['mailer', 'notify'])
    services.push(await serve(server, { close: () => ends.push(response.writableEnded) }, name));
  const answer = fetch(urlOf(server));
  const response: ServerResponse = (await once(server, 'request'))[1];
  const stopped = Promise.all(services.slice(0, count).map((each) => each.stop()));
  // The quiet time after the request lasts a second.
  setTimeout(() => response.end(), 1_500);
  await Promise.all([stopped, answer]);
  expect([ends, server.listening]).toEqual([Array(count).fill(true), count === 1]);
  await services[1]?.stop();
});

test('a name whose registration has ended keeps no server open', async () => {
  const server = createServer().listen(0);
  const [old, last] = [await serve(server, {}, 'mailer'), await serve(server, {}, 'notify')];
  await old.instance.stop();
  await last.stop();
  expect(server.listening).toBe(false);
  await old.stop();
});
