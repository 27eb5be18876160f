import { once } from 'node:events';
import { createServer } from 'node:http';
import { get } from 'node:https';
import type { Socket } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { fetchFromIssuer } from '../../../src/server/sign-in/issuer-fetch.ts';
import { TunnelAgent } from '../../../src/shared/base/https-proxy.ts';
import { freePorts } from '../../harness/cluster.ts';

const opened = 'HTTP/1.1 200 OK\r\n\r\n';

/** Starts a proxy that sends `reply` after CONNECT, and then neither sends anything nor closes the connection. */
async function startProxy(reply: string) {
  const [stalled, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const proxy = createServer().on('connect', (_request, socket: Socket) => {
    onClose(socket, closed.resolve);
    socket.write(reply);
    if (reply === opened) socket.once('data', () => stalled.resolve());
    else stalled.resolve();
  });
  const [port] = await freePorts(1);
  await once(proxy.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  return { url: `http://127.0.0.1:${port}`, stalled: stalled.promise, closed: closed.promise };
}

function onClose(socket: Socket, listener: () => void): void {
  for (const event of ['end', 'error']) socket.on(event, () => socket.destroy());
  socket.once('close', listener).resume();
}

async function errorThrough(proxy: string): Promise<string> {
  const [error] = await once(get('https://origin.test', { agent: new TunnelAgent(proxy) }), 'error');
  return error.message;
}

describe.each([
  ['a proxy that never answers CONNECT', ''],
  ['a server that never answers the handshake in the tunnel', opened],
])('with %s', (_, reply) => {
  test('a request fails after 10 s, and closes its connection', async () => {
    const proxy = await startProxy(reply);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const error = errorThrough(proxy.url);
    await proxy.stalled;
    vi.advanceTimersByTime(10_000);
    expect(await error).toMatch(/HTTPS_PROXY: no connection within 10 s.*NO_PROXY/);
    await proxy.closed;
  });

  test('a request to an issuer ends with its own time limit, and closes its connection', async () => {
    const proxy = await startProxy(reply);
    for (const name of ['https_proxy', 'no_proxy', 'NO_PROXY']) vi.stubEnv(name, '');
    vi.stubEnv('HTTPS_PROXY', proxy.url);
    // The tunnel's time limit never passes.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers().unstubAllEnvs());
    const limit = new AbortController();
    const sent = fetchFromIssuer(
      'https://origin.test',
      { method: 'GET', headers: {}, signal: limit.signal },
      undefined,
    );
    await proxy.stalled;
    limit.abort(new Error('the time is up'));
    await expect(sent).rejects.toThrow(/HTTPS_PROXY: the time is up.*NO_PROXY/);
    await proxy.closed;
  });
});

test('the connection is closed after the proxy has refused the tunnel', async () => {
  const proxy = await startProxy('HTTP/1.1 407 No\r\n\r\n');
  expect(await errorThrough(proxy.url)).toMatch(/HTTPS_PROXY: .*407/);
  await proxy.closed;
});
