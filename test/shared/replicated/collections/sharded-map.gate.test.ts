import { expect, test } from 'vitest';
import { ShardedMap } from '../../../../src/shared/replicated/collections/sharded-map.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';

test('a sharded map has the same entries as a map', () => {
  const random = new SeededRandom(1);
  const map = new Map<string, number>();
  const sharded = new ShardedMap<number>();
  for (let i = 0; i < 10_000; i++) {
    const key = `key-${random.integer(3_000)}`;
    expect(sharded.get(key)).toBe(map.get(key));
    if (map.delete(key)) sharded.delete(key);
    else {
      map.set(key, i);
      sharded.add(key, i);
    }
  }
  expect(sharded.size).toBe(map.size);
  expect(new Map(sharded.entries())).toEqual(map);
});
