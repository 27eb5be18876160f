import { expect, test } from 'vitest';
import { alternate, compared } from '../../scripts/bench/consul/comparison.ts';

test('the systems take turns at being first, and each keeps its own results', async () => {
  let turn = 0;
  expect(await alternate(['manifest', 'consul'], 2, async (system) => `${system} ${++turn}`)).toEqual([
    ['manifest 1', 'consul 2'],
    ['manifest 4', 'consul 3'],
  ]);
});

test('a ratio is the median of those within each round, with their spread', () => {
  const pairs = [
    [100, 100],
    [200, 400],
    [900, 300],
  ] as const;
  expect(compared('rate', pairs)).toEqual(['rate', '200 (100 to 900)', '300 (100 to 400)', '1.00 (0.50 to 3.00)']);
});
