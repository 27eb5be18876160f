import { expect, test } from 'vitest';
import '../../src/api/grpc/server.ts';
import { defaultTtlPolicy } from '../../src/registry/lease-times.ts';
import { parseInstanceFilter } from '../../src/registry/queries.ts';
import { parseRegistration, parseUpdate, updated } from '../../src/registry/validation.ts';
import { messageOf } from '../../src/wire/protocol.ts';
import { heapUsed } from '../garbage.ts';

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
