import { expect, test } from 'vitest';
import { RecentWeakMap } from '../../../src/shared/base/recent-weak-map.ts';

test('keeps the latest keys, and forgets older ones although they are alive', () => {
  const map = new RecentWeakMap<object, number>(4);
  const keys = Array.from({ length: 7 }, () => ({}));
  for (const [position, key] of keys.entries()) map.set(key, position);
  expect(keys.map((key) => map.get(key))).toEqual([undefined, undefined, undefined, undefined, 4, 5, 6]);
});
