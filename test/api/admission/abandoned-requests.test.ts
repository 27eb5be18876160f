import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { Metadata } from '@grpc/grpc-js';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { Account, AdmissionGate } from '../../../src/api/admission/budget.ts';
import { ResponseRoom } from '../../../src/api/long-responses.ts';
import { frameFlag, frameType } from '../../../src/http2/frames.ts';
import { RegistryError } from '../../../src/model/errors.ts';
import { block, frame, numbers, opening } from '../../http2/frames.ts';
import { startGrpc, startInside } from '../faces.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { definitionOf, RawClient } from '../grpc/grpc-calls.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

test.each(['watch', null] as const)('a client cannot cancel any number of requests of the kind %s', (kind) => {
  const gate = new AdmissionGate(10, 1_000_000);
  const accounts = Array.from({ length: 20 }, () => gate.enter(kind, 'one'));
  for (const account of accounts) account.abandon();
  expect(() => gate.enter(kind, 'one')).toThrow('including cancelled ones');
  gate.enter(kind, 'other');
  for (const other of ['heartbeat', 'other', kind ? null : 'watch'] as const) gate.enter(other, 'one');
  for (const account of accounts) account.close();
  gate.enter(kind, 'one');
});

/** A registry whose reads take until the test is over. */
function slowRegistry() {
  const fake = new FakeRegistry();
  let end = (_error: Error) => {};
  const never = new Promise<never>((_, reject) => {
    end = reject;
  });
  const read = vi.fn(() => never);
  const watch = () => ({ [Symbol.asyncIterator]: () => ({ next: read }) });
  Object.assign(fake, { figures: read, history: read, list: read, watch });
  return { fake, read, end: () => end(new RegistryError('service_unavailable', 'The test is over.')) };
}

test.each([
  ['/v1/cluster/figures', null],
  ['/v1/history?index=1', 'watch'],
  ['/v1/watch', 'watch'],
])('REST counts a request whose client is gone: %s', async (path, kind) => {
  const { fake, read, end } = slowRegistry();
  const face = await startInside({}, fake);
  onTestFinished(() => face.close());
  const enter = vi.spyOn(AdmissionGate.prototype, 'enter');
  const abandon = vi.spyOn(Account.prototype, 'abandon');
  const close = vi.spyOn(Account.prototype, 'close');
  const request = http.get(`${face.url}${path}`).on('error', () => {});
  await expect.poll(() => read).toHaveBeenCalled();
  expect(enter).toHaveBeenCalledWith(kind, '127.0.0.1', expect.any(Number));
  request.destroy();
  await expect.poll(() => abandon).toHaveBeenCalled();
  expect(close).not.toHaveBeenCalled();
  end();
  await expect.poll(() => close).toHaveBeenCalled();
});

test.each(['/v1/services', '/v1/history'])(
  'a response keeps its memory while it is built for a client that is gone: %s',
  async (path) => {
    const { fake, read, end } = slowRegistry();
    const face = await startInside({}, fake);
    onTestFinished(() => face.close());
    const abandon = vi.spyOn(Account.prototype, 'abandon');
    const release = vi.spyOn(ResponseRoom.prototype, 'release');
    const request = http.get(`${face.url}${path}`).on('error', () => {});
    await expect.poll(() => read).toHaveBeenCalled();
    request.destroy();
    await expect.poll(() => abandon).toHaveBeenCalled();
    expect(release).not.toHaveBeenCalled();
    end();
    await expect.poll(() => release).toHaveBeenCalled();
  },
);

const long = { filter: { services: Array.from({ length: 200 }, (_, i) => String(i).padEnd(50, 'a')) } };

test.each([
  ['Cluster/Figures', {}, null, 0],
  ['Registry/GetHistory', { ...long, after_revision: 1 }, 'watch', 10_000],
  ['Registry/Watch', long, 'watch', 10_000],
])('gRPC counts the message of a call, and a call that was cancelled: %s', async (method, request, kind, bytes) => {
  const { fake, read, end } = slowRegistry();
  const face = await startGrpc({}, fake);
  const { client } = new RawClient(face.address);
  onTestFinished(() => {
    client.close();
    return face.close();
  });
  const enter = vi.spyOn(AdmissionGate.prototype, 'enter');
  const abandon = vi.spyOn(Account.prototype, 'abandon');
  const close = vi.spyOn(Account.prototype, 'close');
  const { path, requestSerialize, responseDeserialize } = definitionOf(`manifest.v1.${method}`);
  const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request, new Metadata());
  await expect.poll(() => read).toHaveBeenCalled();
  expect(enter).toHaveBeenCalledWith(kind, '127.0.0.1', expect.closeTo(bytes, -3));
  const cancelled = once(call, 'error');
  call.cancel();
  await cancelled;
  await expect.poll(() => abandon).toHaveBeenCalled();
  expect(close).not.toHaveBeenCalled();
  end();
  await expect.poll(() => close).toHaveBeenCalled();
});

test('gRPC does not begin a read that was cancelled while it waited for its turn', async () => {
  const { fake, read, end } = slowRegistry();
  const face = await startGrpc({}, fake);
  const socket = net.connect(Number(face.address.split(':').at(-1)), '127.0.0.1').resume();
  onTestFinished(() => {
    end();
    socket.destroy();
    return face.close();
  });
  const head = block(
    { name: ':method', value: 'POST' },
    { name: ':scheme', value: 'http' },
    { name: ':authority', value: 'registry.test' },
    { name: ':path', value: '/manifest.v1.Cluster/Figures' },
    { name: 'content-type', value: 'application/grpc' },
  );
  const call = (id: number) => [
    frame(frameType.headers, frameFlag.endHeaders, id, head),
    frame(frameType.data, frameFlag.endStream, id, Buffer.alloc(5)),
  ];
  const enter = vi.spyOn(AdmissionGate.prototype, 'enter');
  socket.write(Buffer.concat([opening, ...call(1), frame(frameType.rstStream, 0, 1, numbers(8)), ...call(3)]));
  await expect.poll(() => enter).toHaveBeenCalledTimes(2);
  await expect.poll(() => read).toHaveBeenCalled();
  expect(read).toHaveBeenCalledTimes(1);
});
