import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import fastify from 'fastify';
import { pino } from 'pino';
import { request } from 'undici';
import { afterEach, describe, expect, test } from 'vitest';
import type { Call } from '../../../../src/server/api/call.ts';
import { Compression } from '../../../../src/server/api/http/compression.ts';
import { SharedLimit } from '../../../../src/shared/base/runtime/shared-limit.ts';
import { openEvents } from '../../../harness/event-source.ts';
import { registrationWith } from '../bad-input-cases.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { operatorFor, startInside } from '../servers.ts';

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

async function startWith(instances: number) {
  const fake = new FakeRegistry();
  for (let i = 0; i < instances; i++) await fake.register(registrationWith({ name: `s-${i}`, id: `i-${i}` }));
  const server = await startInside({}, fake);
  closers.push(() => server.close());
  return server;
}

/** @returns a URL that responds with `parts`, and the errors that are logged */
async function serving(parts: Readable) {
  const lines: string[] = [];
  const logger = pino({ level: 'error' }, { write: (line) => lines.push(line) });
  const server = await startInside({ logger, operator: { ...operatorFor(null), backUp: async () => parts } });
  closers.push(() => server.close());
  return { url: `${server.url}/v1/snapshot`, lines, metrics: server.metrics };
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

  test('are valid errors if a stream fails before its first bytes are sent', async () => {
    const { url } = await serving(new Readable({ read: () => expect.unreachable('no leader') }));
    const { bytes, headers } = await get(url, 'gzip');
    expect(headers['content-encoding']).toBeUndefined();
    expect(JSON.parse(String(bytes))).toMatchObject({ error: 'internal_error' });
  });

  test('log no error if the client disconnects before the first bytes', async () => {
    const silent = new Readable({ read: () => socket.destroy() });
    const { url, lines, metrics } = await serving(silent);
    const socket = connect(Number(new URL(url).port), '127.0.0.1');
    socket.write('GET /v1/snapshot HTTP/1.1\r\nHost: localhost\r\nAccept-Encoding: gzip\r\n\r\n');
    await expect.poll(() => metrics.render()).toContain('status="499"');
    await setImmediate();
    expect(lines).toEqual([]);
  });

  test('are sent uncompressed while too many others are being compressed', async () => {
    const places = new SharedLimit(2);
    const app = fastify().decorateRequest('call', { getter: () => ({ client: 'client' }) as Call });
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
