import { expect, test } from 'vitest';
import { Queue } from '../../../src/shared/base/queue.ts';

test('a queue has the same items as an array after the same changes', () => {
  const queue = new Queue<{ n: number }>();
  const array: { n: number }[] = [];
  for (let n = 0; n < 500; n++) {
    queue.push({ n });
    array.push({ n });
    const count = n % 7 === 0 ? Math.min(n % 13, array.length) : 0;
    queue.remove(count);
    array.splice(0, count);
    expect([queue.length, queue.at(0), queue.slice(), queue.slice(1, 4)]).toEqual([
      array.length,
      array[0],
      array,
      array.slice(1, 4),
    ]);
  }
});
