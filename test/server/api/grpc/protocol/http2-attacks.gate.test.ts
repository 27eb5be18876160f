import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { Duplex } from 'node:stream';
import { status } from '@grpc/grpc-js';
import { afterEach, expect, test, vi } from 'vitest';
import { Budget } from '../../../../../src/server/api/admission/budget.ts';
import { HeldMemory } from '../../../../../src/server/api/admission/held-memory.ts';
import { GrpcServer } from '../../../../../src/server/api/grpc/protocol/grpc-server.ts';
import { ServerConnection } from '../../../../../src/server/http2/connection.ts';
import { frameFlag, frameType } from '../../../../../src/server/http2/frames.ts';
import type { ServedOptions } from '../../../../../src/shared/model/service.ts';
import { RegistryError } from '../../../../../src/shared/replicated/errors.ts';
import { waitFor } from '../../../../harness/wait-for.ts';
import { block, frame, opening } from '../../../http2/frames.ts';
import { validRegistration } from '../../bad-input-cases.ts';
import { startGrpc } from '../../servers.ts';
import { RawClient, requestBeside } from '../grpc-calls.ts';
import { attack, attacks } from './known-attacks.ts';

const { endHeaders, endStream } = frameFlag;
const { data, headers } = frameType;

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

// Only Linux has more than one address on loopback. Clients with the same address share their limits.
test.runIf(process.platform === 'linux').each(attacks)('a client that %s does not affect others', async (...known) => {
  const budget = new Budget({ heldBytes: 2 ** 24 }, 1_000);
  const testServer = await startGrpc({ budget });
  closers.push(() => testServer.close());
  await testServer.fake.register(validRegistration);
  const { socket, ended } = attack(testServer.address, known);
  closers.push(() => socket.destroy());

  const client = new RawClient(testServer.address);
  closers.push(() => client.close());
  for (let calls = 0; calls < 50; calls++) {
    expect(await client.call('manifest.v1.Registry/GetService', { name: 'billing' }, {}, 20_000)).toHaveProperty(
      'response',
    );
  }
  // Its connection ends: for the flood, or as it uses memory for too long.
  await ended;
  await expect.poll(() => budget.held.bytes).toBe(0);
});

test('a long path is not sent back, because a few bytes can refer to it again and again', async () => {
  const testServer = await startGrpc();
  closers.push(() => testServer.close());
  const client = new RawClient(testServer.address);
  closers.push(() => client.close());
  const same = (bytes: Buffer) => bytes;
  const details = await new Promise<string>((resolve) => {
    const path = `/${'x'.repeat(10_000)}/Y`;
    client.client.makeUnaryRequest(path, same, same, Buffer.alloc(5), (error) => resolve(error?.details ?? ''));
  });
  expect(details).toMatch(/^The server does not implement the method \/x{99}$/);
});

const headOf = (path: string) =>
  block(
    { name: ':method', value: 'POST' },
    { name: ':scheme', value: 'http' },
    { name: ':path', value: path },
    { name: 'content-type', value: 'application/grpc' },
  );
const healthCheck = headOf('/grpc.health.v1.Health/Check');

/** HealthCheckRequest, for a service whose name takes three times its length in the header `grpc-message`. */
function checkOf(characters: number): Buffer {
  const message = Buffer.alloc(8 + characters, 1);
  message.set([0, 0, 0, 0, 0, 0x0a, (characters & 127) | 128, characters >> 7]);
  message.writeUInt32BE(3 + characters, 1);
  return message;
}

test('errors that a client does not read are counted, cannot be long, and delay no long response', async () => {
  const budget = new Budget();
  const testServer = await startGrpc({ budget });
  const session = http2.connect(`http://${testServer.address}`);
  const [host, port] = testServer.address.split(':');
  const socket = net.connect(Number(port), host).on('error', () => {});
  closers.push(
    () => testServer.close(),
    () => session.destroy(),
    () => socket.destroy(),
  );
  const long = requestBeside(session, 'grpc.health.v1.Health/Check', {}).end(checkOf(10_000));
  expect((await once(long, 'response'))[0]['grpc-status']).toBe(String(status.RESOURCE_EXHAUSTED));
  socket.pause().write(opening);
  for (let id = 1; id < 8_000; id += 2) {
    const isWritten = socket.write(
      Buffer.concat([frame(headers, endHeaders, id, healthCheck), frame(data, endStream, id, checkOf(1_000))]),
    );
    if (!isWritten) await once(socket, 'drain');
  }
  await waitFor(() => budget.held.bytes > 1_000_000 || undefined, { what: 'unread errors' });
  const giveBack = vi.fn();
  // The kernel can take more at any time, which would end the call and give the room back anyway.
  const output = vi.spyOn(ServerConnection.prototype, 'takeOutput').mockReturnValue(null);
  closers.unshift(() => output.mockRestore());
  vi.spyOn(budget.responses, 'begin').mockReturnValue(giveBack);
  vi.spyOn(testServer.fake, 'list').mockImplementation(async (_query, options) => {
    await (options as ServedOptions).reserve?.(1_000_000);
    throw new RegistryError('payload_too_large', 'Ask for less.');
  });
  socket.write(frame(headers, endHeaders, 8_001, headOf('/manifest.v1.Registry/ListServices')));
  socket.write(frame(data, endStream, 8_001, Buffer.alloc(5)));
  await expect.poll(() => giveBack).toHaveBeenCalled();
  socket.destroy();
  await waitFor(() => budget.held.bytes === 0 || undefined, { what: 'their end' });
});

test.each(['Heartbeats', 'HeartbeatStream'])(
  '%s counts the instances of a message before it decodes them',
  async (method) => {
    const testServer = await startGrpc();
    const session = http2.connect(`http://${testServer.address}`);
    closers.push(
      () => testServer.close(),
      () => session.destroy(),
    );
    // None of them can be decoded.
    const instances = Buffer.alloc(900_000, Buffer.from([0x0a, 1, 7]));
    const message = Buffer.concat([Buffer.alloc(5), instances]);
    message.writeUInt32BE(instances.length, 1);
    const call = requestBeside(session, `manifest.v1.Registry/${method}`, {});
    const received = await new Promise<string>((resolve) => {
      let text = '';
      call
        .on('response', (fields) => (text += fields['grpc-message'] ?? ''))
        .on('data', (bytes) => (text += bytes))
        .on('end', () => resolve(text))
        .end(message);
    });
    expect(decodeURI(received)).toContain('instances has 300000 entries');
  },
);

test('thousands of unknown types of changes are rejected without repeating them', async () => {
  const testServer = await startGrpc();
  const client = new RawClient(testServer.address);
  closers.push(
    () => testServer.close(),
    () => client.close(),
  );
  const types = Buffer.concat([Buffer.from([0x12, 0xe0, 0xd4, 0x03]), Buffer.alloc(60_000)]);
  const answer = await client.call('manifest.v1.Registry/GetHistory', types);
  expect(answer).toMatchObject({
    code: status.INVALID_ARGUMENT,
    details: expect.stringContaining('at most 256 values'),
  });
});

test('a request is rejected if a part of another message follows its message', async () => {
  const testServer = await startGrpc();
  const session = http2.connect(`http://${testServer.address}`);
  closers.push(
    () => testServer.close(),
    () => session.destroy(),
  );
  const stream = requestBeside(session, 'manifest.v1.Registry/ListServices', {});
  stream.end(Buffer.concat([Buffer.alloc(5), Buffer.from([0, 0, 0, 0, 9, 1])]));
  expect((await once(stream, 'response'))[0]['grpc-status']).toBe(String(status.INTERNAL));
});

test('all output that waits for a client is counted, and is sent when the client reads', async () => {
  const heldMemory = new HeldMemory(Number.POSITIVE_INFINITY);
  const server = new GrpcServer(heldMemory, []);
  let sentBytes = 0;
  let read = () => {};
  const socket = new Duplex({
    read() {},
    write(bytes: Buffer, _encoding, written) {
      sentBytes += bytes.length;
      read = () => {
        read = () => {};
        written();
      };
    },
  });
  closers.push(() => server.close(0));
  server.accept(Object.assign(socket, { setNoDelay() {} }) as unknown as net.Socket);
  socket.push(opening);
  await expect.poll(() => heldMemory.bytes).toBeGreaterThan(0);
  const pings = Buffer.concat(Array(9_000).fill(frame(frameType.ping, 0, 0, Buffer.alloc(8))));
  socket.push(pings);
  await expect.poll(() => heldMemory.bytes).toBeGreaterThan(pings.length);
  const readMore = () => {
    read();
    return sentBytes > pings.length && heldMemory.bytes === 0;
  };
  await expect.poll(readMore, { interval: 1 }).toBe(true);
});

test('the headers of a rejected call are counted until its client reads the status', async () => {
  const heldMemory = new HeldMemory(Number.POSITIVE_INFINITY);
  let isRejected = false;
  const admit = () => {
    isRejected = true;
    throw { code: status.UNAUTHENTICATED, details: 'No token.' };
  };
  const open = () => ({ admit, checkLength() {}, serve() {}, close() {} });
  const server = new GrpcServer(heldMemory, [
    ['/grpc.health.v1.Health/Check', { requestStream: false, responseStream: false, open }],
  ]);
  closers.push(() => server.close(0));
  const socket = new Duplex({ read() {}, write() {} });
  server.accept(Object.assign(socket, { setNoDelay() {} }) as unknown as net.Socket);
  socket.push(opening);
  await expect.poll(() => socket.writableLength).toBeGreaterThan(0);
  // The status waits behind the responses to these.
  socket.push(Buffer.concat(Array(5_000).fill(frame(frameType.ping, 0, 0, Buffer.alloc(8)))));
  await expect.poll(() => socket.readableLength === 0 && !socket.isPaused()).toBe(true);
  const bytesBefore = heldMemory.bytes;
  const long = block({ name: 'a', value: 'x'.repeat(15_000) });
  socket.push(frame(headers, endHeaders | endStream, 1, Buffer.concat([healthCheck, long])));
  await expect.poll(() => isRejected).toBe(true);
  expect(heldMemory.bytes - bytesBefore).toBeGreaterThan(15_000);
});
