import { expect, test } from 'vitest';
import { recordsJson } from '../../src/api/record-json.ts';
import { newRecord } from '../../src/registry/catalog/views.ts';
import { listed } from '../registry/instances.ts';

test('cached encodings keep no buffers of other requests in memory', () => {
  const encodings = Array.from({ length: 200 }, (_, at) => {
    Buffer.allocUnsafe(3_000);
    return recordsJson.next(newRecord(listed('web', `i${at}`, at + 1))) as Buffer;
  });
  const sizeOf = (all: Iterable<{ byteLength: number }>) => [...all].reduce((sum, each) => sum + each.byteLength, 0);
  expect(sizeOf(new Set(encodings.map(({ buffer }) => buffer)))).toBeLessThan(2 * sizeOf(encodings));
});
