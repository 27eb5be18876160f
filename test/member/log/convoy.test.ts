import { expect, test, vi } from 'vitest';
import { Convoy } from '../../../src/member/log/convoy.ts';
import { HandClock } from '../hand-clock.ts';

function convoyAfter(callers: number) {
  const [clock, wake] = [new HandClock(), vi.fn()];
  const convoy = new Convoy(clock, wake);
  convoy.begun(callers);
  return { clock, wake, convoy };
}

test('a round with few callers delays nobody', async () => {
  const { clock, convoy } = convoyAfter(3);
  expect(convoy.mayBegin(1)).toBe(true);
  await clock.pass(5, 1);
  convoy.ended(3);
  expect(convoy.mayBegin(1)).toBe(true);
});

test('after a round with many callers, the next one begins as soon as they are all back', async () => {
  const { clock, convoy } = convoyAfter(20);
  expect(convoy.mayBegin(100)).toBe(false);
  await clock.pass(5, 1);
  convoy.ended(20);
  expect([convoy.mayBegin(19), convoy.mayBegin(20)]).toEqual([false, true]);
});

test('callers that do not return are awaited for as long as their round took', async () => {
  const { clock, wake, convoy } = convoyAfter(20);
  await clock.pass(5, 1);
  convoy.ended(20);
  await clock.pass(4, 1);
  expect(convoy.mayBegin(1)).toBe(false);
  await clock.pass(2, 1);
  expect([wake.mock.calls.length, convoy.mayBegin(1)]).toEqual([1, true]);
});

test('over a slow link, the next round does not wait for the end of the one before it', async () => {
  const { clock, wake, convoy } = convoyAfter(20);
  expect(convoy.mayBegin(1)).toBe(false);
  await clock.pass(16, 1);
  expect([wake.mock.calls.length, convoy.mayBegin(1)]).toEqual([1, true]);
});
