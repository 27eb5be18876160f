import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { HeldMemory } from '../../../../../src/server/api/admission/held-memory.ts';
import {
  ClientConnection,
  type RequestHandler,
} from '../../../../../src/server/api/grpc/protocol/client-connection.ts';
import { GrpcServer } from '../../../../../src/server/api/grpc/protocol/grpc-server.ts';
import { frameFlag, frameType } from '../../../../../src/server/http2/frames.ts';
import { processScheduler } from '../../../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../../../src/shared/base/runtime/system-facilities.ts';
import { block, frame, opening } from '../../../http2/frames.ts';
import { served } from './grpc-reference.ts';

const { endHeaders, endStream } = frameFlag;

/** A socket whose client reads only when the test says so. */
class TestSocket extends Duplex {
  #written: (() => void) | null = null;
  override _read(): void {}
  override _write(bytes: Buffer, _encoding: string, written: () => void): void {
    if (bytes.length === 0) written();
    else this.#written = written;
  }
  setNoDelay(): void {}
  readAll(): void {
    const written = this.#written;
    this.#written = null;
    written?.();
  }
  readAtOnce(): void {
    this._write = (_bytes, _encoding, written) => written();
    this.readAll();
  }
  async receive(bytes: Buffer): Promise<void> {
    this.push(bytes);
    // The output of a turn is written after it.
    await new Promise(setImmediate);
    await new Promise(setImmediate);
  }
}

const timeoutMs = 30_000;
let server: GrpcServer;
let socket: TestSocket;
let memory: HeldMemory;
/** Lengths of the messages that the handler got. */
let messages: number[];
let onDecode: () => void;
let openCalls: number;
let onClose: () => void;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setInterval', 'clearInterval'] });
  // A turn ends only when the test lets time pass. That of the last test had another clock.
  vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => performance.now());
  await processScheduler.waitInLane('member');
  memory = new HeldMemory(Number.POSITIVE_INFINITY, timeoutMs);
  socket = new TestSocket();
  messages = [];
  onDecode = () => {};
  openCalls = 0;
  onClose = () => {};
  const decode = (message: Buffer) => {
    onDecode();
    return messages.push(message.length);
  };
  const method = served(
    { path: '/a/B', requestStream: true, responseStream: false },
    async (call) => {
      openCalls++;
      while ((await call.next(decode)).length > 0);
    },
    () => {
      openCalls--;
      onClose();
    },
  );
  server = new GrpcServer(memory, [method]);
  server.accept(socket as unknown as Socket);
});
afterEach(() => {
  socket.destroy();
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** Sends them all, each cut into two packets. Each packet but the first ends one and begins the next. */
async function sendOverlapping(parts: readonly Buffer[]): Promise<void> {
  let rest: Buffer = Buffer.alloc(0);
  for (const part of parts) {
    await socket.receive(Buffer.concat([rest, part.subarray(0, 8)]));
    rest = part.subarray(8);
    vi.advanceTimersByTime(timeoutMs * 0.7);
  }
  await socket.receive(rest);
}

test('a client that always sends the next frame before the last is complete is not too slow', async () => {
  socket.readAtOnce();
  await socket.receive(opening);
  await sendOverlapping(Array(5).fill(frame(frameType.ping, 0, 0, 'abcdefgh')));
  expect([socket.destroyed, memory.bytes]).toEqual([false, 0]);
});

test('a client that sends a frame for too long is cut off', async () => {
  await socket.receive(Buffer.concat([opening, frame(frameType.ping, 0, 0, 'abcdefgh').subarray(0, 12)]));
  vi.advanceTimersByTime(timeoutMs * 1.2);
  // Connections are closed in turns.
  await new Promise(setImmediate);
  expect([socket.destroyed, memory.bytes]).toEqual([true, 0]);
});

const call = block(
  { name: ':method', value: 'POST' },
  { name: ':scheme', value: 'http' },
  { name: ':path', value: '/a/B' },
  { name: 'content-type', value: 'application/grpc' },
);
const begin = Buffer.concat([opening, frame(frameType.headers, endHeaders, 1, call)]);
const message = Buffer.from('\0\0\0\0\x05hello');
const data = (bytes: Buffer, flags = 0) => frame(frameType.data, flags, 1, bytes);

test('a client that always sends the next message before the last is complete is not too slow', async () => {
  socket.readAtOnce();
  await socket.receive(begin);
  let rest = Buffer.alloc(0);
  for (let sent = 0; sent < 5; sent++) {
    await socket.receive(data(Buffer.concat([rest, message.subarray(0, 7)])));
    rest = message.subarray(7);
    vi.advanceTimersByTime(timeoutMs * 0.7);
  }
  await socket.receive(data(rest, endStream));
  expect(messages).toEqual([5, 5, 5, 5, 5]);
  expect([socket.destroyed, memory.bytes]).toEqual([false, 0]);
});

test('output that a client does not read is counted, and its connection closed after the timeout', async () => {
  await socket.receive(opening);
  socket.readAll();
  const pings = Buffer.concat(Array(5_000).fill(frame(frameType.ping, 0, 0, 'abcdefgh')));
  await socket.receive(pings);
  // The whole buffer, whose size is a power of two.
  expect(memory.bytes).toBe(2 ** Math.ceil(Math.log2(pings.length)));
  socket.readAll();
  await new Promise(setImmediate);
  expect(memory.bytes).toBe(0);
  await socket.receive(pings);
  for (let second = 0; second < 40; second++) {
    vi.advanceTimersByTime(1_000);
    await socket.receive(frame(frameType.ping, 0, 0, 'abcdefgh'));
  }
  expect([socket.destroyed, memory.bytes]).toEqual([true, 0]);
});

test('thousands of requests in one packet are processed in many turns of the event loop', async () => {
  const requests = 3_000;
  const other = new TestSocket();
  const turns: number[] = [];
  let begun = 0;
  const handler: RequestHandler = (_client, stream) => {
    begun++;
    vi.advanceTimersByTime(1);
    stream.respond([{ name: ':status', value: '200' }], true);
    return { onData() {}, onEnd() {}, onDrain() {}, onClose() {} };
  };
  const options = { maxConcurrentStreams: 10_000, maxHeadBytes: 10_000, streamWindowBytes: 65_535 };
  for (const each of [socket, other]) {
    const connection = { ...options, connectionWindowBytes: 65_535, repeatedFields: new Set<never>(), nowMs: () => 0 };
    each.removeAllListeners('data');
    new ClientConnection(each as unknown as Socket, connection, memory, handler);
    const calls = Array.from({ length: requests }, (_, i) =>
      frame(frameType.headers, endHeaders | endStream, 2 * i + 1, call),
    );
    each.push(Buffer.concat([opening, ...calls]));
  }
  for (let before = 0; begun < 2 * requests; before = begun) {
    await new Promise(setImmediate);
    turns.push(begun - before);
    if (begun < requests) expect(memory.bytes).toBeGreaterThan(call.length * requests);
  }
  expect(Math.max(...turns)).toBeLessThan(50);
  for (const each of [socket, other]) each.destroy();
  await expect.poll(() => memory.bytes).toBe(0);
});

test('a short packet that completes hundreds of messages is processed in many turns of the event loop', async () => {
  const ids = Array.from({ length: 150 }, (_, i) => 2 * i + 1);
  let decoded = 0;
  onDecode = () => {
    decoded++;
    vi.advanceTimersByTime(2);
  };
  await socket.receive(opening);
  for (const id of ids) {
    const allButLastByte = frame(frameType.data, 0, id, message.subarray(0, -1));
    await socket.receive(Buffer.concat([frame(frameType.headers, endHeaders, id, call), allButLastByte]));
  }
  socket.push(Buffer.concat(ids.map((id) => frame(frameType.data, 0, id, message.subarray(-1)))));
  const turns: number[] = [];
  for (let before = 0; before < ids.length; before = decoded) {
    await new Promise(setImmediate);
    turns.push(decoded - before);
  }
  expect(Math.max(...turns)).toBeLessThan(20);
  await expect.poll(() => messages).toEqual(ids.map(() => 5));
});

test('requests for unknown methods are counted while the client reads no response', async () => {
  const request = block(
    { name: ':method', value: 'POST' },
    { name: ':scheme', value: 'http' },
    { name: ':path', value: '/unknown' },
    { name: 'content-type', value: 'application/grpc' },
  );
  const requests = Array.from({ length: 3_000 }, (_, i) =>
    frame(frameType.headers, endHeaders | endStream, 2 * i + 1, request),
  );
  await socket.receive(opening);
  for (let at = 0; at < requests.length; at += 100) await socket.receive(Buffer.concat(requests.slice(at, at + 100)));
  // The socket has taken some of the responses.
  expect(memory.bytes).toBeGreaterThan(1_500_000);
  socket.destroy();
  await new Promise(setImmediate);
  expect(memory.bytes).toBe(0);
});

test('thousands of quiet connections get a PING in many turns of the event loop', async () => {
  let written = 0;
  const others = Array.from({ length: 100 }, () => new TestSocket());
  for (const other of others) {
    server.accept(other as unknown as Socket);
    await other.receive(opening);
    other.readAll();
    other._write = () => {
      written++;
      vi.advanceTimersByTime(1);
    };
  }
  vi.advanceTimersByTime(30_000);
  const turns = [written];
  while (written < others.length) {
    await new Promise(setImmediate);
    turns.push(written - turns.reduce((sum, each) => sum + each));
  }
  expect(Math.max(...turns)).toBeLessThan(20);
  for (const other of others) other.destroy();
});

test('the calls of a connection that is closed end in many turns of the event loop', async () => {
  onClose = () => vi.advanceTimersByTime(1);
  const calls = Array.from({ length: 300 }, (_, i) => frame(frameType.headers, endHeaders, 2 * i + 1, call));
  await socket.receive(Buffer.concat([opening, ...calls]));
  while (openCalls < calls.length) await new Promise(setImmediate);
  socket.destroy();
  for (let before = openCalls; openCalls > 0; before = openCalls) {
    await new Promise(setImmediate);
    expect(before - openCalls).toBeLessThan(20);
  }
});

/** Sends each message in its own packet to a member whose lane `receive` always has other work. */
async function sendToBusyMember(count: number, afterTurn: () => void): Promise<void> {
  socket.readAtOnce();
  await socket.receive(begin);
  const keepBusy = () => {
    if (!socket.destroyed) processScheduler.later('receive', 'other', keepBusy);
  };
  keepBusy();
  for (let sent = 0; sent < count; sent++) socket.push(data(message));
  while (socket.readableLength > 0) {
    await new Promise(setImmediate);
    afterTurn();
  }
  while (messages.length < count) await new Promise(setImmediate);
  expect(messages).toEqual(Array(count).fill(5));
}

test('a busy member takes all small packets that wait in one turn', async () => {
  let turns = 0;
  await sendToBusyMember(1_000, () => turns++);
  expect(turns).toBeLessThan(5);
});

test('a busy member leaves the packets for which it has no time in the socket', async () => {
  // Each look at the clock takes 4 ms, so a turn has time for only a few steps.
  let looks = 0;
  vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => performance.now() + 4 * looks++);
  const unread: number[] = [];
  await sendToBusyMember(1_000, () => unread.push(socket.readableLength));
  expect(unread[0]).toBeGreaterThan(500 * data(message).length);
});
