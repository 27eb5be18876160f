import { describe, expect, test } from 'vitest';
import { MetadataInterner } from '../../../../src/shared/replicated/stored/metadata-interner.ts';

const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
const metadata = { description: 'takes ",\\"metadata\\":" for what it is', tags: ['a', 'b'], dependencies: ['ledger'] };
const billing = (id: string, more: object = metadata) => ({
  name: 'billing',
  id,
  version: '1.0.0',
  interfaces: { REST: `http://${id}:9000` },
  metadata: more,
  ttl,
});

describe('registrations that end alike', () => {
  test('share their equal values, and nothing else', () => {
    const interner = new MetadataInterner(100_000);
    const [one, two] = ['one', 'two'].map((id) => interner.read(JSON.stringify(billing(id))).registration);
    expect([one, two]).toStrictEqual([billing('one'), billing('two')]);
    expect(two?.metadata).toBe(one?.metadata);
    expect(two?.ttl).toBe(one?.ttl);
    expect(two?.interfaces).not.toBe(one?.interfaces);
  });

  test('share nothing when any of it differs', () => {
    const interner = new MetadataInterner(100_000);
    const one = interner.read(JSON.stringify(billing('one'))).registration;
    const two = interner.read(JSON.stringify({ ...billing('two'), ttl: { ...ttl, remove_after: 61 } })).registration;
    expect(two.ttl.remove_after).toBe(61);
    expect(two.metadata).not.toBe(one.metadata);
  });

  test('are forgotten when there are too many', () => {
    const interner = new MetadataInterner(3_000);
    const read = (n: number) => interner.read(JSON.stringify(billing('one', { n }))).registration.metadata;
    const first = read(1);
    expect(read(1)).toBe(first);
    for (const n of [2, 3, 4]) expect(read(n)).toStrictEqual({ n });
    expect(read(1)).not.toBe(first);
    expect(read(1)).toStrictEqual(first);
  });
});

test.each([
  ['nothing before it', { metadata, ttl }],
  ['no metadata', { name: 'a', ttl }],
  ['metadata in its interfaces', { name: 'a', interfaces: { REST: 'x', metadata: 'y' }, metadata, ttl }],
  ['metadata in its interfaces alone', { name: 'a', interfaces: { REST: 'x', metadata: 'y' } }],
  ['metadata in metadata', { name: 'a', metadata: { a: 1, metadata: { b: 2 } }, ttl }],
  ['the same text twice', { name: 'a', deep: { a: 1, metadata, ttl }, metadata, ttl }],
  ['a list of such', { name: 'a', deep: [{ a: 1, metadata, ttl }], metadata, ttl }],
  ['more behind it', { name: 'a', metadata, ttl, of_a_later_version: [1] }],
  ['metadata last', { name: 'a', ttl, metadata }],
])('a text with %s is read as JSON specifies, at first and again', (_, value) => {
  const interner = new MetadataInterner(100_000);
  for (let time = 0; time < 2; time++) {
    for (const json of [JSON.stringify(value), JSON.stringify(billing('one')), JSON.stringify(value)]) {
      expect(interner.read(json).registration).toEqual(JSON.parse(json));
    }
  }
});

test.each([
  '',
  '{',
  '{"name":"a","metadata":{},"ttl":{}',
  '{"name":"a"},"metadata":{},"ttl":{}}',
  'a,"metadata":{},"ttl":{}}',
])('%j is refused, whatever was read before', (text) => {
  const interner = new MetadataInterner(100_000);
  interner.read('{"name":"a","metadata":{},"ttl":{}}');
  for (let time = 0; time < 2; time++) expect(() => interner.read(text)).toThrow(SyntaxError);
});
