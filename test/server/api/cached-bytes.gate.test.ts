import { expect, test } from 'vitest';
import { EncodingCache } from '../../../src/server/api/cached-bytes.ts';
import { memoryUsed } from '../../garbage.ts';
import { isLongRun } from '../../long-run.ts';

const bytesOf = (n: number, length: number) => Buffer.alloc(length, n % 251);

test('encodings that fit into the limit stay cached, and keep their bytes', () => {
  const cache = new EncodingCache<object>(1_000_000);
  const keys = Array.from({ length: 300 }, (_, n) => ({ n, length: (n * 997) % 5_000 }));
  for (const key of keys) cache.keep(key, bytesOf(key.n, key.length));
  expect(keys.filter((key) => !cache.get(key)?.equals(bytesOf(key.n, key.length)))).toEqual([]);
});

test.runIf(isLongRun)('a few lasting keys among many short-lived keys keep no more memory than the limit', () => {
  const maxBytes = 1_000_000;
  const cache = new EncodingCache<object>(maxBytes);
  const lasting = Array.from({ length: 1_000 }, () => ({}));
  const before = memoryUsed();
  for (const key of lasting) {
    cache.keep(key, bytesOf(1, 400));
    for (let n = 0; n < 20; n++) cache.keep({}, bytesOf(n, 400));
  }
  expect(memoryUsed() - before).toBeLessThan(1.5 * maxBytes);
  expect(cache.get(lasting.at(-1) ?? {})).toEqual(bytesOf(1, 400));
});
