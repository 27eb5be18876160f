import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import fastify, { type FastifyBaseLogger } from 'fastify';
import { pino } from 'pino';
import { request } from 'undici';
import { afterEach, describe, expect, test } from 'vitest';
import { Compression } from '../../../src/api/http/compression.ts';
import { sendFastifyError } from '../../../src/api/http/error-responses.ts';
import { SharedLimit } from '../../../src/base/runtime/shared-limit.ts';
import { openEvents } from '../../event-source.ts';
import { registrationWith } from '../bad-input-cases.ts';
import { startInside } from '../faces.ts';
import { FakeRegistry } from '../fake-registry.ts';

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

async function startWith(instances: number) {
  const fake = new FakeRegistry();
  for (let i = 0; i < instances; i++) await fake.register(registrationWith({ name: `s-${i}`, id: `i-${i}` }));
  const face = await startInside({}, fake);
  closers.push(() => face.close());
  return face;
}

/** The body as it arrived: `fetch` would decompress it. */
async function get(url: string, encoding: string | null) {
  const headers = encoding === null ? {} : { 'accept-encoding': encoding };
  const { body, headers: received } = await request(url, { headers });
  return { bytes: Buffer.from(await body.arrayBuffer()), headers: received };
}

describe('responses to reads', () => {
  test.each([
    ['a list', '/v1/services', 50],
    ['a list that is sent in parts', '/v1/dependencies', 1_100],
    ['the description of the API', '/v1/openapi.json', 0],
  ])('are compressed if the client accepts gzip: %s', async (_what, path, instances) => {
    const { url } = await startWith(instances);
    const plain = await get(url + path, null);
    expect([plain.headers['content-encoding'], plain.headers.vary]).toEqual([undefined, 'accept-encoding']);
    for (const encoding of ['gzip', 'br;q=1.0, gzip;q=0.8, *;q=0.1']) {
      const compressed = await get(url + path, encoding);
      expect(compressed.headers).toMatchObject({ 'content-encoding': 'gzip', vary: 'accept-encoding' });
      expect(compressed.headers.etag).toBe(plain.headers.etag);
      expect(compressed.bytes.length).toBeLessThan(plain.bytes.length / 3);
      expect(gunzipSync(compressed.bytes).equals(plain.bytes)).toBe(true);
    }
    for (const encoding of ['identity', 'gzip;q=0', 'br']) {
      expect((await get(url + path, encoding)).headers['content-encoding']).toBeUndefined();
    }
  });

  test('are not compressed if they are short', async () => {
    const { url } = await startWith(1);
    expect((await get(`${url}/v1/services`, 'gzip')).headers['content-encoding']).toBeUndefined();
    expect((await get(`${url}/livez`, 'gzip')).headers.vary).toBe('accept, accept-encoding');
  });

  test('are not compressed if they are streams of events', async () => {
    const { url } = await startWith(1);
    const end = new AbortController();
    const { headers } = await openEvents(`${url}/v1/watch`, end.signal, { 'accept-encoding': 'gzip' });
    end.abort();
    expect(headers['content-encoding']).toBeUndefined();
  });

  test('are valid errors if a list fails before its first bytes are sent', async () => {
    const app = fastify();
    new Compression().addTo(app);
    app.get('/', () =>
      Readable.from(
        (async function* () {
          yield 'x'.repeat(5_000);
          throw new Error('no leader');
        })(),
      ),
    );
    const response = await app.inject({ url: '/', headers: { 'accept-encoding': 'gzip' } });
    expect([response.statusCode, response.headers['content-encoding']]).toEqual([500, undefined]);
    expect(response.json()).toMatchObject({ message: 'no leader' });
  });

  test('log no error if the client disconnects before the first bytes', async () => {
    const lines: string[] = [];
    const logger = pino({ level: 'error' }, { write: (line) => lines.push(line) });
    const app = fastify({ loggerInstance: logger as FastifyBaseLogger });
    new Compression().addTo(app);
    app.setErrorHandler(sendFastifyError);
    const silent = new Readable({ read() {} });
    const closed = new Promise((resolve) => silent.once('close', resolve));
    app.get('/', ({ raw }) => {
      // As the gateway does. Otherwise, Node.js reports the request as aborted.
      raw.resume();
      return silent;
    });
    const { port, hostname } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }));
    closers.push(() => app.close());
    const socket = connect(Number(port), hostname);
    const head = ['GET / HTTP/1.1', 'Host: localhost', 'Accept-Encoding: gzip', 'Content-Type: application/json'];
    socket.write([...head, 'Content-Length: 2', '', '{}'].join('\r\n'));
    await expect.poll(() => silent.listenerCount('close')).toBeGreaterThan(1);
    socket.destroy();
    await closed;
    await setImmediate();
    expect(lines).toEqual([]);
  });

  test('are sent uncompressed while too many others are being compressed', async () => {
    const places = new SharedLimit(2);
    const app = fastify();
    new Compression(places).addTo(app);
    app.get('/', () => 'x'.repeat(10_000));
    const encoding = async () => {
      const { headers } = await app.inject({ url: '/', headers: { 'accept-encoding': 'gzip' } });
      return headers['content-encoding'];
    };
    const leave = places.take('somebody else', 2);
    expect(await encoding()).toBeUndefined();
    leave();
    expect(await encoding()).toBe('gzip');
    expect(places.taken).toBe(0);
  });
});
