import { expect, it } from 'vitest';
import { FigureKeeper } from '../../../src/member/status/figure-keeper.ts';

it('has no sum of the cluster for the time in which this member was cut off', () => {
  const keeper = new FigureKeeper();
  const heartbeats = [{ a: 1, b: 2, c: 4 }, { a: 1, b: 2 }, { a: 0 }];
  for (const [second, members] of heartbeats.entries()) {
    keeper.add(second * 1_000, 0, new Map(Object.entries(members).map(([id, value]) => [id, [value]])));
  }
  const history = keeper.history(['a', 'b', 'c']);
  expect(history.heartbeats_per_second.slice(-3)).toEqual([7, 3, null]);
  expect(history.members.a?.heartbeats_per_second.at(-1)).toBe(0);
});
