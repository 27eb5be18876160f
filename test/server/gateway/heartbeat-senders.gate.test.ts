import { request } from 'node:http';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ServedOptions } from '../../../src/shared/model/service.ts';
import { startInFront, startInside } from '../api/servers.ts';

// Only Linux has further loopback addresses by default.
test.runIf(process.platform === 'linux').each([
  ['directly', startInside],
  ['through a gateway', startInFront],
])('a member distinguishes the senders of heartbeats that arrive %s', async (_, start) => {
  const { url, fake, close } = await start();
  onTestFinished(close);
  const heartbeat = vi.spyOn(fake, 'heartbeat');
  for (const localAddress of ['127.0.0.2', '127.0.0.3', '127.0.0.2']) {
    await new Promise((resolve, reject) => {
      request(`${url}/v1/services/web/a/heartbeat`, { method: 'PUT', localAddress, agent: false }, (response) =>
        response.resume().on('end', resolve),
      )
        .on('error', reject)
        .end();
    });
  }
  const [first, second, third] = heartbeat.mock.calls.map(([, options]) => (options as ServedOptions).sender);
  expect([first, second, third]).toEqual([expect.any(String), expect.any(String), first]);
  expect(second).not.toBe(first);
});
