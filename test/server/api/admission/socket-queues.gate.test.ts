import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import http2 from 'node:http2';
import { connect, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { frameFlag, frameType } from '../../../../src/server/http2/frames.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import { isKept } from '../../../garbage.ts';
import { block, frame, opening } from '../../http2/frames.ts';
import { requestBeside } from '../grpc/grpc-calls.ts';
import { startGrpc, startInside } from '../servers.ts';
import { holdLane } from '../slow-iterations.ts';
import { inUse, smallBudget } from './places.ts';

/** The server's side of the next connection. */
function nextAccepted(): Promise<WeakRef<Socket>> {
  return new Promise((resolve) => {
    const accepted = (message: unknown) => {
      unsubscribe('net.server.socket', accepted);
      resolve(new WeakRef((message as { socket: Socket }).socket));
    };
    subscribe('net.server.socket', accepted);
  });
}

function isCollected(socket: WeakRef<Socket>): boolean {
  // The spies of `holdLane` remember the work of all lanes.
  vi.clearAllMocks();
  return !isKept(socket);
}

test('a gRPC connection that is closed gives all back while the bytes of its client still wait', async () => {
  const budget = smallBudget();
  const grpc = await startGrpc({ budget });
  onTestFinished(() => grpc.close());
  const accepted = nextAccepted();
  const session = http2.connect(`http://${grpc.address}`).on('error', () => {});
  const watch = () => requestBeside(session, 'manifest.v1.Registry/Watch', {}).end(Buffer.alloc(5));
  await once(watch(), 'response');
  const socket = await accepted;
  const turns = holdLane('receive');
  watch();
  await turns.waiting(1);
  expect(inUse(budget)).toEqual(['watch', 'held']);

  socket.deref()?.destroy();
  await expect.poll(() => inUse(budget)).toEqual([]);
  grpc.fake.seen.length = 0;
  await expect.poll(() => isCollected(socket)).toBe(true);
});

test.each([
  ['is served after its client has closed', true, 0, (client: Socket) => client.end()],
  ['is served after its client has reset', true, 0, (client: Socket) => client.resetAndDestroy()],
  ['is discarded with 5 KB more after its client has closed', false, 5_000, (client: Socket) => client.end()],
  ['is discarded after the member has closed', false, 0, (_client: Socket, own: Socket) => own.destroy()],
])('a gRPC deregistration that waits %s', async (_what, isServed, moreBytes, close) => {
  const grpc = await startGrpc();
  onTestFinished(() => grpc.close());
  await grpc.fake.register({ name: 'web', id: 'a', version: '1.0.0', interfaces: { CLI: 'web' } });
  const deregister = vi.spyOn(grpc.fake, 'deregister');
  const accepted = nextAccepted();
  const client = connect(Number(grpc.address.split(':')[1]), '127.0.0.1').on('error', () => {});
  await once(client, 'data');
  const head = block(
    { name: ':method', value: 'POST' },
    { name: ':scheme', value: 'http' },
    { name: ':path', value: '/manifest.v1.Registry/Deregister' },
    { name: 'content-type', value: 'application/grpc' },
  );
  const request = Buffer.from('\0\0\0\0\x08\x0a\x03web\x12\x01a');
  // A turn never runs out of time, however busy the machine is.
  const clock = vi.spyOn(systemClock, 'monotonicMs').mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const turns = holdLane('receive');
  const headers = frame(frameType.headers, frameFlag.endHeaders, 1, head);
  const unknown = frame(0xff, 0, 0, Buffer.alloc(moreBytes));
  client.write(Buffer.concat([opening, headers, frame(frameType.data, frameFlag.endStream, 1, request), unknown]));
  await turns.waiting(1);

  const own = (await accepted).deref() as Socket;
  close(client, own);
  await new Promise((closed) => own.on('close', closed));
  expect(deregister.mock.calls.map(([target]) => target)).toMatchObject(isServed ? [{ name: 'web', id: 'a' }] : []);
});

test('a REST connection that is closed is not kept by its request that waits', async () => {
  const rest = await startInside();
  onTestFinished(() => rest.close());
  const accepted = nextAccepted();
  const turns = holdLane('receive');
  const client = connect(Number(new URL(rest.url).port), '127.0.0.1').on('error', () => {});
  client.write('GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await turns.waiting(1);
  const socket = await accepted;

  client.resetAndDestroy();
  await expect.poll(() => isCollected(socket)).toBe(true);
});
