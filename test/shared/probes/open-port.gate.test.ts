import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import { type PortState, testPort } from '../../../src/shared/probes/open-port.ts';

test.each<[string, PortState, (socket: Socket) => unknown]>([
  ['waits for a request', 'open', (socket) => socket.resume()],
  ['greets and closes', 'open', (socket) => socket.end('busy')],
  ['closes at once', 'dropped', (socket) => socket.end()],
  ['resets the connection', 'dropped', (socket) => socket.resetAndDestroy()],
])('the port of a server that %s is %s, and refused after its end', async (_, state, serve) => {
  const server = createServer((socket) => serve(socket.on('error', () => {}))).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const found = await testPort(endpoint);
  await once(server.close(), 'close');
  expect([found, await testPort(endpoint)]).toEqual([state, 'refused']);
});

test('an impossible port is unknown', async () => {
  expect(await testPort({ host: '127.0.0.1', port: 70_000 })).toBe('unknown');
});
