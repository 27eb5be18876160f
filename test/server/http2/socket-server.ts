import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { ServerConnection } from '../../../src/server/http2/connection.ts';
import type { RequestHead } from '../../../src/server/http2/request-head.ts';
import type { Stream, StreamListener } from '../../../src/server/http2/stream.ts';
import { testOptions } from './peer.ts';

/** Serves HTTP/2 on a free port. */
export async function listen(onRequest: (stream: Stream, head: RequestHead) => StreamListener) {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    const flush = () => {
      for (let bytes = connection.takeOutput(); bytes; bytes = connection.takeOutput()) socket.write(bytes);
      if (connection.isOver) socket.end();
    };
    const connection = new ServerConnection(testOptions, { onRequest, onOutput: () => setImmediate(flush) });
    socket.on('data', (bytes: Buffer) => connection.receive(bytes));
    socket.on('error', () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}
