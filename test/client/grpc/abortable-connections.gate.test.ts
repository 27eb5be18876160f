import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Channel } from '../../../src/client/grpc/channel.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { addressOf } from '../by-name/billing.ts';

test.each([
  ['TCP', undefined],
  ['the handshake of HTTP/2', undefined],
  ['the handshake of TLS', ''],
])('a closed channel destroys a socket that still waits for %s', async (step, ca) => {
  const { host } = new URL(await addressOf(net.createServer()));
  const { connect } = net;
  // A lookup that never ends keeps a socket connecting, as an address does that drops packets.
  const held = step === 'TCP' ? { host: 'held.test', lookup: () => {} } : {};
  const opened = vi
    .spyOn(net, 'connect')
    .mockImplementation(((options: net.NetConnectOpts, done: () => void) =>
      connect({ ...options, ...held }, done)) as never);
  onTestFinished(() => opened.mockRestore());
  const channel = new Channel(host, ca);
  const call = channel.call('Status', {}).catch((error: unknown) => error);
  await vi.waitFor(() => expect(opened).toHaveBeenCalled(), patienceMs);
  const socket: net.Socket = opened.mock.results[0]?.value;
  if (step !== 'TCP' && socket.connecting) await once(socket, 'connect');
  channel.close();
  expect(await call).toMatchObject({ code: 'service_unavailable' });
  await vi.waitFor(() => expect(socket.destroyed).toBe(true), patienceMs);
});
