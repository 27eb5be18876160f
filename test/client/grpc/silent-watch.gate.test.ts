import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { grpcTransport } from '../../../src/client/grpc/grpc-member.ts';
import { startGrpc } from '../../server/api/servers.ts';

test('after a watch whose connection never opened, the next gRPC watch uses a new connection', async () => {
  const server = await startGrpc();
  const sockets: Socket[] = [];
  // The first connection stays silent, like one that began during a network cut.
  const proxy = createServer((socket) => {
    if (sockets.push(socket.on('error', () => {})) === 1) return;
    const upstream = connect(Number(server.address.split(':').at(-1)), '127.0.0.1').on('error', () => {});
    sockets.push(upstream);
    socket.pipe(upstream).pipe(socket);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const member = grpcTransport.connect(`127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  onTestFinished(async () => {
    member.close();
    for (const socket of sockets) socket.destroy();
    proxy.close();
    await server.close();
  });
  const firstEvent = (signal: AbortSignal) => member.watch({}, { signal })[Symbol.asyncIterator]().next();

  const attempt = new AbortController();
  proxy.once('connection', () => attempt.abort());
  expect(await firstEvent(attempt.signal)).toMatchObject({ done: true });
  expect(await firstEvent(AbortSignal.timeout(10_000))).toMatchObject({ value: { type: 'progress' } });
});
