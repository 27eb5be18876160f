import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MovableClock } from '../../../src/testing/movable-clock.ts';
import { stopRealTime } from '../../virtual-time.ts';

test('the work that a timer starts ends before the next timer runs', async () => {
  const clock = new MovableClock();
  const done: string[] = [];
  const work = (steps: number): unknown => (steps === 0 ? done.push('work') : clock.after(0, () => work(steps - 1)));
  clock.after(600_000, () => void Promise.resolve(5).then(work));
  clock.after(600_001, () => done.push('next timer'));
  await clock.advance(700_000);
  expect(done).toEqual(['work', 'next timer']);
});

test('a timer that starts no work takes one turn of the event loop', async () => {
  const clock = new MovableClock();
  for (let i = 0; i < 100; i++) clock.after(600_000 + i, () => {});
  let isAdvanced = false;
  void clock.advance(700_000).then(() => {
    isAdvanced = true;
  });
  let turns = 0;
  for (; !isAdvanced; turns++) await new Promise((resolve) => setImmediate(resolve));
  expect(turns).toBeLessThan(110);
});

test('without real time, only advance moves the clock and runs its timers', async () => {
  onTestFinished(stopRealTime());
  const clock = new MovableClock();
  const beganMs = clock.monotonicMs();
  const beganWallMs = clock.wallMs();
  const timer = vi.fn();
  clock.after(1, timer);
  await sleep(5);
  expect(timer).not.toHaveBeenCalled();
  await clock.advance(100);
  expect(timer).toHaveBeenCalledOnce();
  expect([clock.monotonicMs() - beganMs, clock.wallMs() - beganWallMs]).toEqual([100, 100]);
});
