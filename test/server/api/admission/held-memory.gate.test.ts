import { type EventEmitter, once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { setImmediate } from 'node:timers';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { connectionLimit } from '../../../../src/server/api/admission/connection-limit.ts';
import { HeldMemory } from '../../../../src/server/api/admission/held-memory.ts';
import { withPrefix } from '../../../../src/server/api/grpc/protocol/message-reader.ts';
import { validRegistration } from '../bad-input-cases.ts';
import { RawClient, requestBeside } from '../grpc/grpc-calls.ts';
import { send } from '../http.ts';
import { startGrpc, startInside, type TestServerSettings } from '../servers.ts';
import { inUse, maxPerClient, smallBudget, stopClockOfHeldMemory } from './places.ts';

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

/** The server's list does not fit into the buffers of a connection. */
async function grpcWithLongList(settings: TestServerSettings) {
  const server = await startGrpc(settings);
  closers.push(() => server.close());
  await fill(server.fake);
  const client = new RawClient(server.address);
  closers.push(() => client.close());
  return { server, client };
}

async function fill(fake: { register(input: unknown): Promise<unknown> }): Promise<void> {
  for (let i = 0; i < 900; i++) {
    const metadata = { pad: 'x'.repeat(9_000) };
    await fake.register({ ...validRegistration, id: `billing-${i}`, metadata });
  }
}

/** A connection whose client lets nothing through. @param localAddress from which it connects */
async function deafSession(address: string, localAddress = '127.0.0.1') {
  const [host, port] = address.split(':');
  const session = http2.connect(`http://${address}`, {
    settings: { initialWindowSize: 0 },
    createConnection: () => net.connect({ host, port: Number(port), localAddress }),
  });
  session.on('error', () => {});
  closers.push(() => session.destroy());
  await once(session, 'localSettings');
  return session;
}

/** Unlike `once`, this resolves even when the connection was reset. */
const closeOf = (connection: EventEmitter) => new Promise((resolve) => connection.on('close', resolve));

/** An empty message. */
const frame = Buffer.alloc(5);

const ask = (session: http2.ClientHttp2Session) =>
  requestBeside(session, 'manifest.v1.Registry/ListServices', {}).end(frame);

const nextIteration = () => new Promise((resolve) => setImmediate(resolve));

const until = (look: () => boolean, message: string) => expect.poll(look, { message }).toBe(true);

describe('memory that clients hold', () => {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.useRealTimers();
  });

  test('is freed after the timeout, which is longer for a long response', async () => {
    const memory = new HeldMemory(Number.POSITIVE_INFINITY, 1_000);
    const [short, long] = [new net.Socket(), new net.Socket()];
    memory.of(short).set(1_000);
    memory.of(long).set(4 * 2 ** 20);
    vi.advanceTimersByTime(2_500);
    await nextIteration();
    expect([short.destroyed, long.destroyed]).toEqual([true, false]);
    vi.advanceTimersByTime(1_000);
    await nextIteration();
    expect(long.destroyed).toBe(true);
    expect(memory.bytes).toBe(0);
  });

  test('is taken from the connection that has waited longest', () => {
    const memory = new HeldMemory(1_000_000);
    const sockets = Array.from({ length: 3 }, () => new net.Socket());
    for (const socket of sockets) memory.of(socket).set(400_000);
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false, false]);
    expect(memory.bytes).toBe(800_000);
  });

  test('is taken from the client that holds the most, and from many of its connections at once', () => {
    const memory = new HeldMemory(1_000_000);
    const socketOf = (remoteAddress: string) =>
      Object.defineProperty(new net.Socket(), 'remoteAddress', { value: remoteAddress });
    const reader = socketOf('10.0.0.1');
    memory.of(reader).set(300_000);
    vi.advanceTimersByTime(1_000);
    const greedy = Array.from({ length: 701 }, () => socketOf('10.0.0.2'));
    for (const socket of greedy) memory.of(socket).set(1_000);
    expect(reader.destroyed).toBe(false);
    expect(greedy.filter(({ destroyed }) => destroyed)).toHaveLength(64);
    expect(memory.bytes).toBe(937_000);
  });
});

describe('a gRPC client that does not read', () => {
  test('keeps its places for requests until its connection is closed after the timeout', async () => {
    const budget = smallBudget();
    const { server, client } = await grpcWithLongList({ budget });
    const passTimeout = stopClockOfHeldMemory();
    const session = await deafSession(server.address);
    await Promise.all(Array.from({ length: maxPerClient }, () => once(ask(session), 'response')));
    expect(await client.call('manifest.v1.Registry/ListServices', {})).toHaveProperty('code', status.UNAVAILABLE);
    passTimeout();
    await until(() => inUse(budget).length === 0, 'the end of the responses');
    expect(await client.call('manifest.v1.Registry/ListServices', {})).toHaveProperty('response');
  });

  test.runIf(process.platform === 'linux')('leaves places for requests of other clients', async () => {
    const { server, client } = await grpcWithLongList({ budget: smallBudget() });
    const session = await deafSession(server.address, '127.0.0.2');
    const responses = await Promise.all(Array.from({ length: 8 }, () => once(ask(session), 'response')));
    const refused = responses.filter(([headers]) => headers['grpc-status'] === String(status.UNAVAILABLE));
    expect(refused).toHaveLength(8 - maxPerClient);
    expect(await client.call('manifest.v1.Registry/ListServices', {})).toHaveProperty('response');
  });

  test('holds memory for the results of its searches', async () => {
    const budget = new Budget({ heldBytes: Number.POSITIVE_INFINITY });
    const server = await startGrpc({ budget });
    closers.push(() => server.close());
    await server.fake.register({ ...validRegistration, metadata: { owner: `team ${'x'.repeat(9_000)}` } });
    const session = await deafSession(server.address);
    const text = Buffer.from('\0\0\0\0\x06\n\x04team', 'latin1');
    for (let i = 0; i < 10; i++) requestBeside(session, 'manifest.v1.Registry/Search', {}).end(text);
    await until(() => budget.held.bytes > 90_000, 'ten responses');
  });

  test.each(['Heartbeats', 'HeartbeatStream'])('holds memory for the failures of %s', async (method) => {
    const budget = new Budget({ heldBytes: Number.POSITIVE_INFINITY });
    const server = await startGrpc({ budget });
    closers.push(() => server.close());
    const session = await deafSession(server.address);
    const emptyHeartbeats = withPrefix(Buffer.from('0a00'.repeat(1_000), 'hex'));
    requestBeside(session, `manifest.v1.Registry/${method}`, {}).end(emptyHeartbeats);
    await until(() => budget.held.bytes > 50_000, 'the response');
    session.destroy();
    await until(() => budget.held.bytes === 0, 'the end of the response');
  });

  test('is cut off before its responses take too much memory, and others are not', async () => {
    const budget = new Budget({ heldBytes: 5_000_000 });
    const { server, client } = await grpcWithLongList({ budget });
    const session = await deafSession(server.address);
    const closed = once(session, 'close');
    // Both clients have the same address. Of an address, the connection that has held memory for the longest time is closed.
    ask(session);
    await until(() => budget.held.bytes > 0, 'the first response');
    for (let i = 0; i < 19; i++) ask(session);
    for (let i = 0; i < 5; i++) {
      expect(await client.call('manifest.v1.Registry/ListServices', {})).toHaveProperty('response');
    }
    await closed;
    await until(() => budget.held.bytes === 0, 'the end of the responses');
  });
});

test('a REST client that does not read its responses is cut off', async () => {
  const budget = new Budget({ heldBytes: Number.POSITIVE_INFINITY });
  const server = await startInside({ budget });
  closers.push(() => server.close());
  await fill(server.fake);
  const passTimeout = stopClockOfHeldMemory();
  const { hostname, port } = new URL(server.url);
  const socket = net.connect(Number(port), hostname).on('error', () => {});
  closers.push(() => socket.destroy());
  socket.pause();
  socket.write('GET /v1/services?limit=900 HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await until(() => budget.held.bytes > 1_000_000, 'the response');
  passTimeout();
  await until(() => budget.held.bytes === 0, 'the end of the connection');
  expect((await send(server.url, { path: '/v1/services?limit=900' })).status).toBe(200);
});

/** The beginning of a message of `length` bytes, with `sent` of them. */
function partOfMessage(length: number, sent: number): Buffer {
  const bytes = Buffer.alloc(5 + sent);
  bytes.writeUInt32BE(length, 1);
  return bytes;
}

describe('a gRPC message that is not complete', () => {
  const heartbeats = 'manifest.v1.Registry/Heartbeats';
  const statusOf = async (stream: http2.ClientHttp2Stream) => (await once(stream, 'response'))[0]['grpc-status'];

  test('does not take too much memory: the connection is closed, and others are not', async () => {
    const budget = new Budget({ heldBytes: 1_000_000 });
    const server = await startGrpc({ budget });
    const client = new RawClient(server.address);
    closers.push(
      () => server.close(),
      () => client.close(),
    );
    expect(await client.call(heartbeats, { instances: [] })).toHaveProperty('response');
    const session = await deafSession(server.address);
    const closed = closeOf(session);
    const sendPart = () => requestBeside(session, heartbeats, {}).write(partOfMessage(50_000, 40_000));
    sendPart();
    await until(() => budget.held.bytes > 40_000, 'the first part');
    for (let i = 0; i < 30; i++) sendPart();
    await closed;
    await until(() => budget.held.bytes === 0, 'the end of the messages');
    expect(await client.call(heartbeats, { instances: [] })).toHaveProperty('response');
  });

  test('is refused at once without a token, when it is too long, and when its compression is unknown', async () => {
    const server = await startGrpc({ authToken: 'a-long-secret' });
    closers.push(() => server.close());
    const session = await deafSession(server.address);
    const authorization = 'Bearer a-long-secret';
    expect(await statusOf(requestBeside(session, heartbeats, {}))).toBe(String(status.UNAUTHENTICATED));
    const long = requestBeside(session, 'manifest.v1.Registry/Register', { authorization });
    long.write(partOfMessage(100_000, 1));
    expect(await statusOf(long)).toBe(String(status.RESOURCE_EXHAUSTED));
    const compressed = requestBeside(session, heartbeats, { authorization, 'grpc-encoding': 'snappy' });
    compressed.write(partOfMessage(100, 1).fill(1, 0, 1));
    expect(await statusOf(compressed)).toBe(String(status.UNIMPLEMENTED));
  });

  test.runIf(process.platform === 'linux')('leaves room for calls of other clients', async () => {
    const server = await startGrpc({ budget: smallBudget() });
    const client = new RawClient(server.address);
    closers.push(
      () => server.close(),
      () => client.close(),
    );
    const session = await deafSession(server.address, '127.0.0.2');
    const calls = Array.from({ length: 6 }, () => requestBeside(session, 'manifest.v1.Registry/HeartbeatStream', {}));
    expect(await Promise.race(calls.map(statusOf))).toBe(String(status.UNAVAILABLE));
    expect(await client.call(heartbeats, { instances: [] })).toHaveProperty('response');
    for (const call of calls) call.close();
  });
});

test.each([{ ':authority': 'a'.repeat(15_000) }, { 'x-long': 'a'.repeat(15_000) }])(
  'a gRPC call with long headers takes several places',
  async (headers) => {
    const server = await startGrpc({ budget: smallBudget() });
    closers.push(() => server.close());
    const session = await deafSession(server.address);
    const calls = [headers, headers, headers, headers].map((each) =>
      requestBeside(session, 'manifest.v1.Registry/Watch', each),
    );
    for (const call of calls) call.end(Buffer.alloc(5));
    const statuses = await Promise.all(calls.map(async (call) => (await once(call, 'response'))[0]['grpc-status']));
    expect(statuses).toEqual([undefined, undefined, ...Array(2).fill(String(status.RESOURCE_EXHAUSTED))]);
    for (const call of calls) call.close();
  },
);

describe('a REST body that is not complete', () => {
  const begin = (url: string) => {
    const { hostname, port } = new URL(url);
    const socket = net
      .connect(Number(port), hostname)
      .on('error', () => {})
      .resume();
    closers.push(() => socket.destroy());
    socket.write('POST /v1/heartbeats HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n');
    socket.write(`Content-Length: 50000\r\n\r\n${' '.repeat(40_000)}`);
    return socket;
  };
  /** Otherwise the timeouts would close the connections too. */
  const hourMs = 3_600_000;
  const limits = { receiveTimeoutMs: hourMs };

  test('does not take too much memory: the connection is closed', async () => {
    const budget = new Budget({ heldBytes: 1_000_000 }, hourMs);
    const server = await startInside({ budget, limits });
    closers.push(() => server.close());
    const sockets = Array.from({ length: 30 }, () => begin(server.url));
    await Promise.race(sockets.map(closeOf));
    for (const socket of sockets) socket.destroy();
    await until(() => budget.held.bytes === 0, 'the end of the bodies');
    expect(budget.held.bytes).toBe(0);
  });

  test('does not take too much memory in thousands of parts', async () => {
    const server = await startInside({ budget: new Budget({ heldBytes: 1_000_000 }, hourMs), limits });
    closers.push(() => server.close());
    const { hostname, port } = new URL(server.url);
    const socket = net.connect(Number(port), hostname).on('error', () => {});
    closers.push(() => socket.destroy());
    socket.write('POST /v1/heartbeats HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n');
    socket.setNoDelay().resume().write('Transfer-Encoding: chunked\r\n\r\n');
    // Node.js joins the chunks that arrive together, so each one gets its own packet.
    for (let parts = 0; parts < 20_000 && !socket.destroyed; parts++) {
      socket.write('1\r\n \r\n');
      await new Promise(setImmediate);
    }
    expect(socket.destroyed).toBe(true);
  });

  test('is refused at once without a token', async () => {
    const server = await startInside({ authToken: 'a-long-secret' });
    closers.push(() => server.close());
    const [response] = await once(begin(server.url), 'data');
    expect(String(response)).toContain('HTTP/1.1 401');
  });
});

describe('connections beyond the limit', () => {
  const open = async (address: string, localAddress: string) => {
    const [host = '', port] = address.split(':');
    const socket = net
      .connect({ host, port: Number(port), localAddress })
      .on('error', () => {})
      .resume();
    closers.push(() => socket.destroy());
    await once(socket, 'connect');
    return socket;
  };

  test.runIf(process.platform === 'linux')('replace the longest idle one of the client with the most', async () => {
    const limits = { connections: 6 };
    const [grpc, rest] = [await startGrpc({ limits }), await startInside({ limits })];
    closers.push(
      () => grpc.close(),
      () => rest.close(),
    );
    for (const address of [grpc.address, new URL(rest.url).host]) {
      const others = [await open(address, '127.0.0.3'), await open(address, '127.0.0.3')];
      const greedy = [];
      for (let i = 0; i < 4; i++) greedy.push(await open(address, '127.0.0.2'));
      const closed = greedy.slice(0, 2).map(closeOf);
      const newcomers = [await open(address, '127.0.0.4'), await open(address, '127.0.0.4')];
      await Promise.all(closed);
      const kept = [...others, ...greedy.slice(2), ...newcomers];
      expect(kept.map(({ destroyed }) => destroyed)).toEqual(kept.map(() => false));
      for (const socket of kept) socket.destroy();
    }
  });

  test('are refused when all others are in use by the same client', async () => {
    const rest = await startInside({ limits: { connections: 3 } });
    closers.push(() => rest.close());
    const letGo = rest.fake.hold();
    const { host } = new URL(rest.url);
    const busy = [await open(host, '127.0.0.1'), await open(host, '127.0.0.1'), await open(host, '127.0.0.1')];
    for (const socket of busy) socket.write('GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await rest.fake.held(3);
    await closeOf(await open(host, '127.0.0.1'));
    const answers = busy.map((socket) => once(socket, 'data'));
    letGo();
    for (const [answer] of await Promise.all(answers)) expect(String(answer)).toContain('HTTP/1.1 200');
  });

  test.runIf(process.platform === 'linux')(
    'close one that is in use by a client with many, even if another one has as many',
    async () => {
      const rest = await startInside({ limits: { connections: 4 } });
      closers.push(() => rest.close());
      const letGo = rest.fake.hold();
      const { host } = new URL(rest.url);
      const greedy = [];
      for (const address of ['127.0.0.2', '127.0.0.2', '127.0.0.4', '127.0.0.4'])
        greedy.push(await open(host, address));
      for (const socket of greedy) socket.write('GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n');
      await rest.fake.held(4);
      const closed = Promise.race(greedy.map(closeOf));
      const newcomer = await open(host, '127.0.0.3');
      await closed;
      // Otherwise the greedy clients would close the connections of each other without end.
      await closeOf(await open(host, '127.0.0.2'));
      letGo();
      newcomer.write('GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n');
      expect(String(await once(newcomer, 'data'))).toContain('HTTP/1.1 200');
    },
  );

  test('leave files for the database, however few this process may open', () => {
    expect(connectionLimit(Number.POSITIVE_INFINITY, 2 ** 30)).toBe(16_384);
    // Incomplete headers of 10,000 connections filled this heap.
    expect(connectionLimit(Number.POSITIVE_INFINITY, 128 * 2 ** 20)).toBeLessThan(3_000);
    for (const openFiles of [256, 1_024, 4_096]) expect(2 * connectionLimit(openFiles)).toBeLessThan(0.7 * openFiles);
    expect(connectionLimit()).toBeGreaterThan(0);
  });

  test.each([256, 300, 400])('leave files for the peer port and the program if %i files may be open', (openFiles) => {
    // Measured: a member of five has 44 files open without clients. Both stages of the peer handshake take 64 more.
    expect(2 * connectionLimit(openFiles) + 44 + 2 * 64).toBeLessThan(openFiles);
  });

  test('are counted without looking up the names of connected hosts', () => {
    const getReport = vi.spyOn(process.report, 'getReport');
    connectionLimit();
    expect(getReport.mock.results).toMatchObject([{ value: { userLimits: expect.anything() } }]);
    expect(getReport.mock.results[0]?.value.header).not.toHaveProperty('networkInterfaces');
    getReport.mockRestore();
  });
});
