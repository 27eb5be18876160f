import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import net from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { afterEach, expect, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { validRegistration } from '../bad-input-cases.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { requestBeside } from '../grpc/grpc-calls.ts';
import { startGrpc, startInside } from '../servers.ts';
import { stopClockOfHeldMemory } from './places.ts';

vi.mock('../../../../src/server/api/admission/held-memory.ts', async (original) => ({
  ...(await original<object>()),
  stuckMs: 200,
}));

const reflectionPath = 'grpc.reflection.v1.ServerReflection/ServerReflectionInfo';
/** Field 7, list_services, after the prefix of a message. */
const listServices = Buffer.from([0, 0, 0, 0, 3, 0x3a, 0x01, 0x2a]);

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

/** More than fits into the buffers of a connection. */
const longRecords = 2_000;
const metadata = { pad: 'x'.repeat(9_000) };

/** Counts watches that ended. */
async function registryWithLongWatch(length = longRecords) {
  const fake = new FakeRegistry();
  await fake.register({ ...validRegistration, metadata });
  const [record] = (await fake.list({})).value.instances;
  if (!record) throw new Error('The instance is not listed.');
  fake.watched = Array.from({ length }, () => ({ type: 'current', record }));
  const ended = vi.fn();
  fake.onWatchEnd = ended;
  return { fake, ended };
}

/** Sends a request and never reads the response. */
function askWithoutReading(url: string, path: string): void {
  const { hostname, port } = new URL(url);
  const socket = net.connect(Number(port), hostname).on('error', () => {});
  closers.push(() => socket.destroy());
  socket.pause();
  socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
}

test('a watch over REST ends when its client does not read', async () => {
  const { fake, ended } = await registryWithLongWatch();
  const testServer = await startInside({}, fake);
  closers.push(() => testServer.close());
  askWithoutReading(testServer.url, '/v1/watch?initial=true');
  await expect.poll(() => ended.mock.calls.length).toBe(1);
});

/** A connection without the buffers of a real one. */
function neverReading(): Duplex {
  const connection = new Duplex({ read() {}, write() {} }).on('error', () => {});
  return Object.assign(connection, { setTimeout: () => connection });
}

test('a watch over REST ends when its client leaves a little unread', async () => {
  const { fake, ended } = await registryWithLongWatch(10);
  const testServer = await startInside({ budget: new Budget({ heldBytes: 2 ** 24 }, 200) }, fake);
  closers.push(() => testServer.close());
  const connection = neverReading();
  closers.push(() => connection.destroy());
  testServer.server.emit('connection', connection);
  connection.push('GET /v1/watch?initial=true HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await expect.poll(() => ended.mock.calls.length).toBe(1);
});

test('a watch that has ended writes nothing more, although its client has not read the end', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  closers.push(() => vi.useRealTimers());
  const { fake, ended } = await registryWithLongWatch(10);
  fake.watchFailure = new RegistryError('service_unavailable', 'The leader is gone.');
  const testServer = await startInside({ budget: new Budget({ heldBytes: 2 ** 24 }) }, fake);
  closers.push(() => testServer.close());
  const errors: Error[] = [];
  testServer.server.on('request', (_request, response) => response.on('error', (error: Error) => errors.push(error)));
  const connection = neverReading();
  closers.push(() => connection.destroy());
  testServer.server.emit('connection', connection);
  connection.push('GET /v1/watch?initial=true HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await expect.poll(() => ended.mock.calls.length).toBe(1);
  await setImmediate();
  for (let i = 0; i < 3; i++) {
    vi.advanceTimersByTime(15_000);
    await setImmediate();
  }
  expect(errors).toEqual([]);
});

test('a request with too many headers is rejected, and most of them are not kept', async () => {
  const testServer = await startInside();
  closers.push(() => testServer.close());
  const kept: number[] = [];
  testServer.server.on('request', ({ rawHeaders }) => kept.push(rawHeaders.length / 2));
  const ask = async (count: number) => {
    // `fetch` adds headers of its own.
    const headers = Object.fromEntries(Array.from({ length: count - 2 }, (_, i) => [`h${i}`, '1']));
    const request = http.get(`${testServer.url}/livez`, { headers, agent: false });
    const [response] = (await once(request, 'response')) as [http.IncomingMessage];
    response.resume();
    return response.statusCode;
  };
  expect([await ask(100), await ask(101)]).toEqual([200, 400]);
  // Node.js rejects it by itself.
  expect([400, 431]).toContain(await ask(1_500));
  expect(kept.slice(0, 2)).toEqual([100, 101]);
  expect(kept[2] ?? 0).toBeLessThan(150);
});

test('the error for a URL that is too long names the limit and the fix', async () => {
  const testServer = await startInside();
  closers.push(() => testServer.close());
  const response = await fetch(`${testServer.url}/v1/services?${`service=${'a'.repeat(64)}&`.repeat(256)}`);
  expect(await response.json()).toMatchObject({ message: expect.stringMatching(/16 KB.*fewer/) });
});

test('a watch over gRPC ends when its client does not read', async () => {
  const { fake, ended } = await registryWithLongWatch();
  const testServer = await startGrpc({}, fake);
  closers.push(() => testServer.close());
  const session = http2.connect(`http://${testServer.address}`, { settings: { initialWindowSize: 0 } });
  session.on('error', () => {});
  closers.push(() => session.destroy());
  requestBeside(session, 'manifest.v1.Registry/Watch', {}).end(Buffer.alloc(5));
  await expect.poll(() => ended.mock.calls.length).toBe(1);
});

test('a watch over gRPC that is never read is reset, and the other calls of its connection continue', async () => {
  const { fake } = await registryWithLongWatch();
  const testServer = await startGrpc({ budget: new Budget() }, fake);
  closers.push(() => testServer.close());
  const passTimeout = stopClockOfHeldMemory();
  // Between its status and its reset.
  fake.onWatchEnd = () => void setImmediate().then(passTimeout);
  const session = http2.connect(`http://${testServer.address}`, { settings: { initialWindowSize: 0 } });
  session.on('error', () => {});
  closers.push(() => session.destroy());
  const watch = requestBeside(session, 'manifest.v1.Registry/Watch', {}).end(Buffer.alloc(5));
  await expect.poll(() => watch.closed).toBe(true);
  expect(session.closed || session.destroyed).toBe(false);
  const [head] = await once(requestBeside(session, 'manifest.v1.Cluster/Health', {}).end(Buffer.alloc(5)), 'response');
  expect(head).toHaveProperty(':status', 200);
});

test('a client that sends reflection requests and reads no response is cut off', async () => {
  const testServer = await startGrpc({ budget: new Budget({ heldBytes: 2 ** 24 }, 200) });
  closers.push(() => testServer.close());
  const session = http2.connect(`http://${testServer.address}`, { settings: { initialWindowSize: 0 } });
  session.on('error', () => {});
  closers.push(() => session.destroy());
  const stream = requestBeside(session, reflectionPath, {});
  for (let i = 0; i < 100; i++) stream.write(listServices);
  await expect.poll(() => session.closed).toBe(true);
});

test('a client may leave its reflection call open after a response, as grpcurl does during a watch', async () => {
  const budget = new Budget({ heldBytes: 2 ** 24 });
  const testServer = await startGrpc({ budget });
  closers.push(() => testServer.close());
  const session = http2.connect(`http://${testServer.address}`);
  closers.push(() => session.destroy());
  // Several: the first one loads reflection, so its message is read in a later turn.
  for (let i = 0; i < 10; i++) {
    const stream = requestBeside(session, reflectionPath, {});
    stream.write(listServices);
    await once(stream, 'data');
  }
  // Memory that stays counted closes the connection after 30 s.
  await expect.poll(() => budget.held.bytes).toBe(0);
});

test('a client gets all responses to the reflection requests that it sends at once', async () => {
  const testServer = await startGrpc();
  closers.push(() => testServer.close());
  const session = http2.connect(`http://${testServer.address}`);
  closers.push(() => session.destroy());
  const stream = requestBeside(session, reflectionPath, {});
  stream.end(Buffer.concat(Array(100).fill(listServices)));
  const received = Buffer.concat(await stream.toArray()).toString('latin1');
  expect(received.split('manifest.v1.Cluster')).toHaveLength(101);
});

test('the connection of a long REST response is closed when its client does not read', async () => {
  const testServer = await startInside();
  closers.push(() => testServer.close());
  for (let i = 0; i < longRecords; i++)
    await testServer.fake.register({ ...validRegistration, id: `i-${i}`, metadata });
  askWithoutReading(testServer.url, `/v1/services/${validRegistration.name}/instances`);
  await expect.poll(() => testServer.metrics.render()).toContain('status="499"');
});
