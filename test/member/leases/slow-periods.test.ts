import { expect, test } from 'vitest';
import { SlowPeriods } from '../../../src/member/leases/slow-periods.ts';
import type { SlowPeriod } from '../../../src/shared/replicated/machine.ts';

/** Each phase has a length in seconds, the speed of the lease clock, and the member that limits the clock. */
function periodsOf(...phases: readonly (readonly [number, number, string?])[]): readonly SlowPeriod[] {
  const periods = new SlowPeriods();
  const found: SlowPeriod[] = [];
  let wallMs = 0;
  for (const [seconds, speed, slowest = null] of phases) {
    for (let tick = 0; tick < seconds * 10; tick++) {
      wallMs += 100;
      const period = periods.ticked(100, 100 * speed, slowest, wallMs);
      if (period) found.push(period);
    }
  }
  return found;
}

test('a slow period is recorded with its start, its end and the member that caused it', () => {
  expect(periodsOf([5, 1], [6, 0.25, 'b'], [1, 1], [4, 0.25, 'b'], [9, 1])).toEqual([
    { sinceMs: 5_000, untilMs: 16_000, slowest: 'b' },
  ]);
});

test('a short stall is not recorded', () => {
  expect(periodsOf([5, 1], [2, 0], [9, 1])).toEqual([]);
});

test('a long period is recorded while it lasts, in parts that grow', () => {
  const ends = periodsOf([300, 0.5], [9, 1]).map(({ untilMs }) => untilMs / 1_000);
  expect(ends).toEqual([30, 60, 120, 240, 300]);
});
