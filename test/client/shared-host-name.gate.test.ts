import dns from 'node:dns';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { event } from '../client-cases/scripted-members.ts';
import { useIdleClock } from './idle-clock.ts';

useIdleClock();

async function listen(host: string, port: number, respond: RequestListener): Promise<number> {
  const server = createServer(respond).listen(port, host);
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** The name has two IP addresses, and the first one hangs. @param advertised the host that the second one gives as its own */
async function behindOneName(advertised: string) {
  const paths: string[] = [];
  const port = await listen('127.0.0.1', 0, () => {});
  await listen('::1', port, ({ url = '' }, response) => {
    paths.push(url);
    const isWatch = url.startsWith('/v1/watch');
    response.writeHead(200, {
      'content-type': isWatch ? 'text/event-stream' : 'application/json',
      'x-manifest-index': 1,
    });
    const status = { node: 'node-2', members: [{ id: 'node-2', rest_address: `http://${advertised}:${port}` }] };
    if (isWatch) response.write(event('synced', 1, { revision: 1 }));
    else response.end(JSON.stringify(url === '/v1/cluster' ? status : []));
  });
  const [hanging, working] = [
    { address: '127.0.0.1', family: 4 },
    { address: '::1', family: 6 },
  ];
  const found = (host: string) =>
    ({ 'members.test': [hanging, working], 'node-2.test': [working] })[host] ?? [{ address: '192.0.2.1', family: 4 }];
  const spies = [
    vi.spyOn(dns.promises, 'lookup').mockImplementation((async (host: string) => found(host)) as never),
    vi
      .spyOn(dns, 'lookup')
      .mockImplementation(((host: string, _: unknown, done: () => void) =>
        setImmediate<unknown[]>(done, null, found(host))) as never),
  ];
  const client = new ManifestClient(`http://members.test:${port}`, { timeoutMs: 2_000, discover: false });
  onTestFinished(() => {
    client.close();
    for (const spy of spies) spy.mockRestore();
  });
  return { client, paths };
}

test('a call over REST continues at another IP address of the host name if a member hangs', async () => {
  const { client } = await behindOneName('node-2.test');
  expect(await client.list()).toEqual([]);
});

test('so does a watch', async () => {
  const { client } = await behindOneName('node-2.test');
  expect((await client.follow().ready({ timeoutMs: 5_000 })).revision).toBe(1);
});

test('the IP address of a proxy is not used, because it can lead to another registry without the host name', async () => {
  const { client, paths } = await behindOneName('behind-the-proxy.test');
  await expect(client.list()).rejects.toMatchObject({ code: 'service_unavailable' });
  expect(new Set(paths)).toEqual(new Set(['/v1/cluster']));
});
