import { expect, test } from 'vitest';
import { SharedLimit } from '../../../../src/shared/base/runtime/shared-limit.ts';

/** @returns how many places the client got */
function takeAll(limit: SharedLimit, client: string): number {
  let taken = 0;
  for (; limit.hasRoom(client); taken++) limit.take(client);
  return taken;
}

test('gives one client half, and always leaves room for the next', () => {
  const limit = new SharedLimit(1_000);
  expect(takeAll(limit, 'a')).toBe(500);
  expect(takeAll(limit, 'b')).toBe(250);
  expect(takeAll(limit, 'c')).toBe(125);
  expect(limit.hasRoom('a')).toBe(false);
});

test('gives an amount back once', () => {
  const limit = new SharedLimit(10);
  limit.take('a', 2);
  const giveBack = limit.take('a', 3);
  giveBack();
  giveBack();
  expect([limit.taken, limit.heldBy('a')]).toEqual([2, 2]);
});
