import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { Connections } from '../../../../src/server/api/admission/connections.ts';
import { HeldMemory } from '../../../../src/server/api/admission/held-memory.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { startInside } from '../servers.ts';
import { slowIterations } from '../slow-iterations.ts';

const count = 10;

test.each([
  ['closes', (socket: Socket) => socket.destroy()],
  ['resets', (socket: Socket) => socket.resetAndDestroy()],
])('the connections that a client %s at the same time end in different turns', async (_how, close) => {
  let ended = 0;
  let most = 0;
  let closed = 0;
  const server = createServer((socket) => {
    const countEnd = () => {
      most = Math.max(most, ++ended);
    };
    socket
      .on('data', () => {})
      .on('end', countEnd)
      .on('error', countEnd)
      .on('close', () => closed++);
  });
  new Connections(100, 'REST', pino({ enabled: false }), new Budget().guard).watch(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const clients = Array.from({ length: count }, () => connect(port, '127.0.0.1'));
  await Promise.all(clients.map((client) => once(client, 'connect')));
  await waitFor(async () => (await connectionsOf(server)) === count || undefined, {
    timeoutMs: 5_000,
    what: 'all connections',
  });
  const endSlowIterations = slowIterations(() => {
    ended = 0;
  });
  for (const client of clients) close(client);
  try {
    // The clock of this process runs too fast for `waitFor`.
    while (closed < count) await new Promise((resolve) => setImmediate(resolve));
  } finally {
    endSlowIterations();
    server.close();
  }
  expect(most).toBe(1);
});

test('nothing is read from a connection that was reset before it was accepted: its client has no address', async () => {
  const server = createServer();
  new Connections(100, 'REST', pino({ enabled: false }), new Budget().guard).watch(server);
  const received = new Promise<string>((resolve) => {
    server.on('connection', (socket) => {
      let text = '';
      socket.on('error', () => {}).on('close', () => resolve(text));
      socket.on('data', (bytes) => {
        text += bytes;
      });
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  // This process accepts nothing while it waits for the client.
  const client = `const socket = net.connect(${port}, '127.0.0.1'); socket.write('request', () => socket.resetAndDestroy());`;
  execFileSync(process.execPath, ['-e', client]);
  expect(await received.finally(() => server.close())).toBe('');
});

/** @param destroyAll destroys the sockets, now or later. @returns the most that were destroyed in one turn */
async function mostDestroyed(destroyAll: (sockets: readonly Socket[]) => void): Promise<number> {
  let destroyed = 0;
  let most = 0;
  const sockets = Array.from({ length: count }, () => {
    const socket = new Socket();
    const destroy = socket.destroy.bind(socket);
    socket.destroy = () => {
      most = Math.max(most, ++destroyed);
      return destroy();
    };
    return socket;
  });
  const endSlowIterations = slowIterations(() => {
    destroyed = 0;
  });
  // The current turn began with the usual clock.
  await new Promise((resolve) => setImmediate(resolve));
  destroyAll(sockets);
  while (sockets.some((socket) => !socket.destroyed)) await new Promise((resolve) => setImmediate(resolve));
  endSlowIterations();
  return most;
}

test('requests that are invalid or reach their timeout at the same time are rejected in different turns', async () => {
  const testServer = await startInside();
  const most = await mostDestroyed((sockets) => {
    for (const socket of sockets) {
      Object.defineProperty(socket, 'writable', { value: false });
      testServer.server.emit('clientError', new Error('invalid'), socket);
    }
  });
  await testServer.close();
  expect(most).toBe(1);
});

test('connections whose memory is overdue at the same time are closed in different turns', async () => {
  const memory = new HeldMemory(Number.POSITIVE_INFINITY, 10);
  const most = await mostDestroyed((sockets) => {
    for (const socket of sockets) memory.of(socket).set(1);
  });
  expect(most).toBe(1);
});

function connectionsOf(server: ReturnType<typeof createServer>): Promise<number> {
  return new Promise((resolve, reject) => {
    server.getConnections((error, connections) => (error ? reject(error) : resolve(connections)));
  });
}
