import { EventEmitter, once } from 'node:events';
import net, { type AddressInfo, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import type { WatchEvent } from '../../../../src/shared/model/results.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { startInside } from '../servers.ts';

test('an event for a client that closes its connection at this moment does not block the member', async () => {
  const changes = new EventEmitter();
  class Watched extends FakeRegistry {
    override async *watch(): AsyncGenerator<WatchEvent, void> {
      yield { type: 'progress', revision: 1 };
      await once(changes, 'change');
      yield { type: 'progress', revision: 2 };
    }
  }
  const testServer = await startInside({}, new Watched());
  const client = net.connect((testServer.server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
  const [socket] = (await once(testServer.server, 'connection')) as [Socket];
  client.write('GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await once(client, 'data');

  let emptyWrites = 0;
  const write = socket.write.bind(socket) as (...parameters: readonly unknown[]) => boolean;
  // Without the limit, the test would never end if it fails.
  socket.write = (...parameters: readonly unknown[]) =>
    parameters[0] === '' && ++emptyWrites > 10 ? true : write(...parameters);
  const closed = once(socket, 'close');
  socket.once('end', () => changes.emit('change'));
  client.end();
  await closed;
  expect(emptyWrites).toBeLessThanOrEqual(1);
  await testServer.close();
});
