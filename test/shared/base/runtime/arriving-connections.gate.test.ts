import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { Scheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';

test('accepts many connections between two slices of long work', async () => {
  const connections = 200;
  let accepted = 0;
  let slices = 0;
  const server = createServer((socket) => {
    accepted++;
    socket.destroy();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const sockets = Array.from({ length: connections }, () => connect(port, '127.0.0.1').on('error', () => {}));
  await new Scheduler(systemClock).inSlices(
    (function* () {
      for (; accepted < connections; slices++) yield;
    })(),
  );
  for (const socket of sockets) socket.destroy();
  server.close();
  expect(slices).toBeLessThan(connections / 4);
});
