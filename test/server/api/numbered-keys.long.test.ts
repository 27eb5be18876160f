import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { messageOf } from '../../../src/shared/grpc-messages/protocol.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseInstanceFilter } from '../../../src/shared/model/queries/queries.ts';
import { parseRegistration, parseUpdate, updated } from '../../../src/shared/model/validation/instance-requests.ts';
import { heapUsed } from '../../garbage.ts';
import { startInside } from './servers.ts';

/** Added one by one, they make an object of 40 KB. */
const numbered = JSON.parse('{"1023": "a", "2200": "a", "3317": "a"}') as Record<string, string>;

const record = { name: 'a', id: 'a', version: '1.0.0', interfaces: numbered, metadata: numbered };
const register = () => parseRegistration(record, defaultTtlPolicy, () => 'a');

function decoding(type: string, message: object): () => unknown {
  const codec = messageOf<object>(`manifest.v1.${type}`);
  const bytes = codec.serialize(message);
  return () => codec.deserialize(bytes);
}

test.each<[string, () => unknown]>([
  ['a gRPC registration', decoding('RegisterRequest', { ...record, metadata: { nested: [numbered] } })],
  ['a gRPC update', decoding('UpdateRequest', record)],
  ['a gRPC filter', decoding('WatchRequest', { filter: { metadata: numbered } })],
  ['a filter', () => parseInstanceFilter({ 'metadata.1023': 'a', 'metadata.2200': 'a', 'metadata.3317': 'a' })],
  ['a registration', register],
  ['an update', () => parseUpdate(record)],
  ['an updated registration', () => updated(register(), { name: 'a', id: 'a', metadata: { nested: numbered } })],
])('numbers as keys take little memory in %s', (_what, make) => {
  const before = heapUsed();
  const kept = Array.from({ length: 300 }, make);
  expect((heapUsed() - before) / kept.length).toBeLessThan(10_000);
});

test('numbers as names of headers and parameters take little memory in requests that wait behind a watch', async () => {
  const server = await startInside();
  onTestFinished(() => server.close());
  const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n1023: a\r\n2200: a\r\n3317: a\r\n\r\n`;
  const pipeline = async () => {
    const socket = net.connect(Number(new URL(server.url).port), '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(get('/v1/watch') + get('/v1/services?1023&2200&3317').repeat(8));
    await once(socket, 'data');
  };
  await pipeline();
  const before = heapUsed();
  for (let i = 0; i < 30; i++) await pipeline();
  expect((heapUsed() - before) / (30 * 9)).toBeLessThan(30_000);
});
