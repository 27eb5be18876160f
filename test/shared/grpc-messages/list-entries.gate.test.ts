import { expect, test } from 'vitest';
import { listEntryCounter } from '../../../src/shared/grpc-messages/list-entries.ts';
import { messageOf } from '../../../src/shared/grpc-messages/protocol.ts';

const type = 'manifest.v1.ChangeSourceRequest';
const count = listEntryCounter(type);
const { serialize } = messageOf<object>(type);

test('counts the entries of all lists, and no other field', () => {
  expect(count(serialize({ name: 'a', position: 1, omitted: {}, put: [{}, {}], remove: [{}], doubt: [{}] }))).toBe(4);
});

test('does not count a field of a later release', () => {
  const field15 = Buffer.from([15 << 3, 1]);
  expect(count(Buffer.concat([serialize({ put: [{}] }), field15]))).toBe(1);
});

test('counts the repetitions of a field that is not a list, because each one would be decoded', () => {
  expect(count(Buffer.concat(Array.from({ length: 600 }, () => serialize({ omitted: {} }))))).toBe(599);
});
