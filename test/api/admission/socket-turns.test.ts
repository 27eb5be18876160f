import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import http2 from 'node:http2';
import { connect, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { isKept } from '../../garbage.ts';
import { startGrpc, startInside } from '../faces.ts';
import { requestBeside } from '../grpc/grpc-calls.ts';
import { holdTurns } from '../slow-turns.ts';
import { inUse, smallBudget } from './places.ts';

const patience = { timeout: 10_000 };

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

test('a gRPC connection that is closed gives all back while the bytes of its client still wait', async () => {
  const budget = smallBudget();
  const grpc = await startGrpc({ budget });
  onTestFinished(() => grpc.close());
  const accepted = nextAccepted();
  const session = http2.connect(`http://${grpc.address}`).on('error', () => {});
  const watch = () => requestBeside(session, 'manifest.v1.Registry/Watch', {}).end(Buffer.alloc(5));
  await once(watch(), 'response');
  const socket = await accepted;
  const turns = holdTurns('receive');
  watch();
  await turns.waiting(1);
  expect(inUse(budget)).toEqual(['watch', 'held']);

  socket.deref()?.destroy();
  await expect.poll(() => inUse(budget), patience).toEqual([]);
  grpc.fake.seen.length = 0;
  await expect.poll(() => isKept(socket), patience).toBe(false);
});

test('a REST connection that is closed is not kept by its request that waits', async () => {
  const rest = await startInside();
  onTestFinished(() => rest.close());
  const accepted = nextAccepted();
  const turns = holdTurns('receive');
  const client = connect(Number(new URL(rest.url).port), '127.0.0.1').on('error', () => {});
  client.write('GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await turns.waiting(1);
  const socket = await accepted;

  client.resetAndDestroy();
  await expect.poll(() => isKept(socket), patience).toBe(false);
});
