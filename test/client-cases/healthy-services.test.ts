/** The property of healthy services: calls by name fail at most 1 % more of the good requests than plain round-robin. */

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { isLongRun } from '../long-run.ts';
import { drawTraffic, failedByName, failedInTurn, type Traffic } from './healthy-traffic.ts';

const margin = 0.01;

/** `in_turn` is the share that fails with round-robin. It shows that both languages generate the same requests. */
const cases = JSON.parse(readFileSync(new URL('healthy-cases.json', import.meta.url), 'utf8')) as (Traffic & {
  title: string;
  in_turn: number;
})[];

test.each(cases)('$title', (traffic) => {
  expect(failedInTurn(traffic)).toBeCloseTo(traffic.in_turn, 3);
  expect(failedByName(traffic)).toBeLessThanOrEqual(traffic.in_turn + margin);
});

test('calls by name harm no generated service', () => {
  const harmed = Array.from({ length: isLongRun ? 1_000 : 100 }, (_, at) => drawTraffic(at + 1)).filter(
    (traffic) => failedByName(traffic) > failedInTurn(traffic) + margin,
  );
  expect(harmed).toEqual([]);
}, 600_000);
