import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { sendWithNode } from '../../src/client/rest/node-client.ts';
import { type OutgoingRequest, request } from '../../src/client/rest/requests.ts';

async function serverWith(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe.each([
  ['fetch', undefined],
  ['node:http', sendWithNode],
])('a request with %s', (_name, httpClient) => {
  const send = async (listener: RequestListener, rest: Partial<OutgoingRequest> = {}, timeoutMs = 30_000) =>
    request(await serverWith(listener), { method: 'GET', path: '/', ...rest }, { httpClient, timeoutMs });

  test('decompresses the response', async () => {
    const response = await send((_, reply) => reply.setHeader('Content-Encoding', 'gzip').end(gzipSync('["決済"]')));
    expect(response.body).toEqual(['決済']);
    expect(response.headers.get('Content-Encoding')).toBe('gzip');
    expect(response.headers.get('retry-after')).toBeNull();
  });

  test("reports the status of a proxy's empty response that claims to be compressed", async () => {
    const refuse: RequestListener = (_, reply) => reply.writeHead(403, { 'content-encoding': 'gzip' }).end();
    await expect(send(refuse)).rejects.toMatchObject({ code: 'forbidden' });
  });

  test('sends the body of a DELETE', async () => {
    const echo: RequestListener = async (sent, reply) => reply.end(await text(sent));
    expect((await send(echo, { method: 'DELETE', body: { reason: '決済' } })).body).toEqual({ reason: '決済' });
  });

  test('follows no redirect', async () => {
    await expect(send((_, reply) => reply.writeHead(302, { location: '/login' }).end())).rejects.toThrow(
      'It redirects',
    );
  });

  test('recognizes a port with another protocol', async () => {
    await expect(send(({ socket }) => socket.end('\0\0\0\x04\0\0\0\0\0'))).rejects.toThrow('does not speak HTTP/1.1');
  });

  test.each<[string, RequestListener]>([
    ['before the response', () => {}],
    ['within the body', (_, reply) => reply.write('[')],
    [
      'within a compressed body',
      (_, reply) => reply.setHeader('content-encoding', 'gzip').write(gzipSync('[]').subarray(0, 12)),
    ],
  ])('times out %s', async (_when, listener) => {
    await expect(send(listener, {}, 50)).rejects.toMatchObject({
      code: 'outcome_unknown',
      message: expect.stringContaining('did not respond within 50 ms'),
    });
  });

  test.each<[string, RequestListener]>([
    ['before the response', ({ socket }) => socket.destroy()],
    ['within the body', ({ socket }, reply) => reply.write('[', () => socket.destroy())],
    [
      'within a compressed body',
      ({ socket }, reply) =>
        reply.setHeader('content-encoding', 'gzip').write(gzipSync('[]').subarray(0, 12), () => socket.destroy()),
    ],
  ])('has an unknown outcome if the connection breaks %s', async (_when, listener) => {
    await expect(send(listener)).rejects.toMatchObject({
      code: 'outcome_unknown',
      message: expect.stringContaining('broke the connection'),
    });
  });
});
