import { expect, test } from 'vitest';
import { ValueCounts } from '../../../../src/state/registry/catalog/value-counts.ts';

test.each([1, 7, 37, 99])('a limited list has the first values, in whatever order they came (step %i)', (step) => {
  const textOf = (number: number): string => String(number).padStart(2, '0');
  const counts = new ValueCounts();
  for (let at = 1; at <= 100; at++) counts.change([textOf((at * step) % 100)], 1);
  expect(counts.some(3)).toEqual(['00', '01', '02']);
  counts.change(['01'], -1);
  expect(counts.some(3)).toEqual(['00', '02', '03']);
});
