import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { answersConnections, refusesConnections } from '../../../src/cli/drain/ports.ts';

it('finds that a port refuses connections only when its server has closed', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const whileOpen = await refusesConnections(endpoint);
  await once(server.close(), 'close');
  expect([whileOpen, await refusesConnections(endpoint)]).toEqual([false, true]);
});

it.each([
  ['a server that waits for a request', (socket: Socket) => socket.resume().on('end', () => socket.end()), false, true],
  ['a server that hangs', () => {}, false, false],
  ['a proxy without a server behind it', (socket: Socket) => socket.destroy(), true, false],
])('recognises %s', async (_title, serve, refuses, answers) => {
  const server = createServer({ allowHalfOpen: true }, (socket) => serve(socket.unref())).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const endpoint = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  expect(await Promise.all([refusesConnections(endpoint), answersConnections(endpoint)])).toEqual([refuses, answers]);
});
