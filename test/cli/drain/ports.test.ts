import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it } from 'vitest';
import { refusesConnections } from '../../../src/cli/drain/ports.ts';

it('finds that a port refuses connections only when its server has closed', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const whileOpen = await refusesConnections(endpoint);
  await once(server.close(), 'close');
  expect([whileOpen, await refusesConnections(endpoint)]).toEqual([false, true]);
});
