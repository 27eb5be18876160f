import { expect, test } from 'vitest';
import type { Standing } from './bids.ts';
import { Tenures } from './tenures.ts';

/** The claims `a`, `b` and `c` have leases of 10 s. They came in this order, and `a` has held the lock since time 0. */
function threeClaims() {
  const checks: string[] = [];
  let nowMs = 0;
  const tenures = new Tenures({ nowMs: () => nowMs, violate: (check) => checks.push(check) });
  const claim = (id: string, standing: Standing) => {
    const tenure = tenures.begin({ lock: 'job', id, lifeMs: 10_000, isQueued: true });
    const sees = (next: Standing, atMs: number, sentMs = atMs) => {
      nowMs = atMs;
      tenures.observe(tenure, next, sentMs);
    };
    sees(standing, nowMs);
    nowMs++;
    return { sees, stops: () => tenures.stop(tenure) };
  };
  const held = (token: number): Standing => ({ state: 'held', token });
  return {
    checks,
    held,
    a: claim('a', held(5)),
    b: claim('b', { state: 'waiting' }),
    c: claim('c', { state: 'waiting' }),
  };
}

test.each([
  [7_900, ['two-holders']],
  [9_000, ['early-end']],
  [10_000, []],
])('a grant %i ms after the last renewal of the holder fails the checks %j', (atMs, failed) => {
  const { checks, held, b } = threeClaims();
  b.sees(held(6), atMs);
  expect(checks).toEqual(failed);
});

test('a claim that ends before its lease is over fails a check', () => {
  const { checks, b } = threeClaims();
  b.sees({ state: 'ended' }, 5_000);
  expect(checks).toEqual(['early-end']);
});

test('a token that is lower than an earlier one fails a check', () => {
  const { checks, held, a, b } = threeClaims();
  a.stops();
  b.sees(held(4), 100);
  expect(checks).toEqual(['fencing-token']);
});

test('a claim that overtakes a waiting claim fails a check', () => {
  const { checks, held, a, b, c } = threeClaims();
  a.stops();
  c.sees(held(6), 100);
  c.stops();
  b.sees(held(7), 200);
  expect(checks).toEqual(['lock-order']);
});

test('a response that arrives after the deadline does not make its client a holder', () => {
  const { checks, held, a, b } = threeClaims();
  b.sees(held(6), 20_000);
  a.sees(held(5), 20_001, 1_000);
  expect(checks).toEqual([]);
});
