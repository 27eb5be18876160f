import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect, createServer as createTcpServer, type Server, type Socket } from 'node:net';
import { finished } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import {
  closeConnectionAfter,
  interceptEvents,
  isPausedByHttpServer,
  onTlsError,
  parseFromDataEvents,
  skipFurtherRequests,
} from '../../../src/shared/listeners/node-internals.ts';
import { filesBelow, read } from '../../structure/imports.ts';

// These tests use plain servers of Node.js. A failure means that this version of Node.js has changed an internal.

const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;

/** Opens one connection to the server, and returns both of its ends. */
async function connectTo(server: Server): Promise<{ client: Socket; socket: Socket }> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
  const [socket] = (await once(server, 'connection')) as [Socket];
  onTestFinished(() => {
    client.destroy();
    socket.destroy();
    server.close();
  });
  return { client, socket };
}

/** Connects to an HTTP server that collects its responses, and leaves it to the test to send them. */
async function connectToHttp(onResponse: (response: ServerResponse) => void = () => {}) {
  const responses: ServerResponse[] = [];
  const server = createServer((_request, response) => {
    responses.push(response);
    onResponse(response);
  });
  return { ...(await connectTo(server)), responses };
}

/** Keeps back the events of one name until the test delivers them. */
function delay(socket: Socket, name: string): (() => boolean)[] {
  const delayed: (() => boolean)[] = [];
  interceptEvents(socket, (emit) => (event, ...values) => {
    if (event !== name) return emit(event, ...values);
    delayed.push(() => emit(event, ...values));
    return true;
  });
  return delayed;
}

test('the HTTP parser gets a packet only when its intercepted data event is delivered', async () => {
  const { client, socket, responses } = await connectToHttp();
  const delayed = delay(socket, 'data');
  parseFromDataEvents(socket);
  client.write(get('/'));
  await expect.poll(() => delayed.length).toBe(1);
  expect(responses).toHaveLength(0);
  delayed[0]?.();
  expect(responses).toHaveLength(1);
});

test.each([
  ['end', (client: Socket) => client.end()],
  ['error', (client: Socket) => client.resetAndDestroy()],
  ['close', (client: Socket) => client.destroy()],
])('listeners get an intercepted %s event only when it is delivered', async (event, disconnect) => {
  const { client, socket, responses } = await connectToHttp();
  client.write(get('/'));
  await expect.poll(() => responses.length).toBe(1);
  const delayed = delay(socket, event);
  let isReceived = false;
  socket.on(event, () => (isReceived = true));
  disconnect(client);
  await expect.poll(() => delayed.length).toBe(1);
  expect(isReceived).toBe(false);
  delayed[0]?.();
  expect(isReceived).toBe(true);
});

test('a socket counts as paused by the HTTP server only while responses are backed up', async () => {
  const { client, socket, responses } = await connectToHttp((response) => {
    if (response.req.url === '/long') response.end(Buffer.alloc(1024 * 1024));
  });
  parseFromDataEvents(socket);
  socket.pause();
  expect(isPausedByHttpServer(socket)).toBe(false);
  socket.resume();

  client.write(get('/unanswered') + get('/long') + get('/last'));
  await expect.poll(() => isPausedByHttpServer(socket)).toBe(true);

  client.resume();
  responses[0]?.end();
  await expect.poll(() => isPausedByHttpServer(socket) || socket.isPaused()).toBe(false);
});

test('the server announces the last response of a connection, and then closes the connection', async () => {
  const { client } = await connectToHttp((response) => {
    closeConnectionAfter(response);
    response.end();
  });
  client.write(get('/'));
  expect(String(await once(client, 'data'))).toContain('Connection: close\r\n');
  await once(client, 'end');
});

test.each([
  ['further requests', get('/second') + get('/third')],
  ['an upgrade', 'GET /second HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'],
])('the server skips %s, and still handles the errors of the socket', async (_what, further) => {
  const { client, socket, responses } = await connectToHttp(({ req }) => skipFurtherRequests(req.socket));
  const errorListeners = socket.listeners('error');
  const packet = get('/first') + further;
  client.write(packet);
  await expect.poll(() => socket.bytesRead).toBe(packet.length);
  expect(responses.map(({ req }) => req.url)).toEqual(['/first']);
  expect(socket.listeners('error')).toEqual(errorListeners);

  responses[0]?.end();
  expect(String(await once(client, 'data'))).toMatch(/^HTTP\/1.1 200/);
});

test('a queued response emits close when its connection closes, and counts as finished afterwards', async () => {
  const { client, responses } = await connectToHttp();
  client.write(get('/first') + get('/queued'));
  await expect.poll(() => responses.length).toBe(2);
  const queued = responses[1] as ServerResponse;
  expect(queued.socket).toBeNull();

  const closed = once(queued, 'close');
  client.destroy();
  await closed;
  await new Promise((resolve) => finished(queued, resolve));
});

test('a TLS socket without a TLS server reports a failed handshake', async () => {
  const { client, socket } = await connectTo(createTcpServer());
  const secured = new TLSSocket(socket, { isServer: true });
  const failed = new Promise<void>((resolve) => onTlsError(secured, resolve));
  client.write(get('/'));
  await failed;
});

test('no other source file uses these internals', () => {
  const internals = /\.emit = |\._[a-z]\w*\b(?<!\._tcp|\._udp|\._zod)|\.parser\b|\b_closed\b|_tlsError|shouldKeepAlive/;
  const users = filesBelow('src').filter((file) => file.endsWith('.ts') && internals.test(read(`src/${file}`)));
  // The client is a package of its own. The tests in client/serve check its uses.
  expect(users.toSorted()).toEqual(['client/serve/traffic.ts', 'shared/listeners/node-internals.ts']);
});
