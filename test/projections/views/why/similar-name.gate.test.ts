import { expect, test } from 'vitest';
import { findingSimilar } from '../../../../src/projections/views/why/similar-name.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { nearestName } from '../../../../src/shared/replicated/validation/nearest-name.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';

const similar = (name: string, names: readonly string[]) => inOneGo(findingSimilar({ names }, name));

test.each([
  ['biling', 'billing'],
  ['iblling', 'billing'],
  ['illing-v2', 'billing-v2'],
  ['payments-servise', 'payment-service'],
  ['wb', 'web'],
  ['search', null],
])('the name %s suggests %s', (name, meant) => {
  expect(similar(name, ['bill', 'billing', 'billing-v2', 'payment-service', 'web'])).toBe(meant);
});

test('finds what a comparison with every name finds', () => {
  const random = new SeededRandom(1);
  const word = () => Array.from({ length: 4 + random.integer(5) }, () => random.oneOf(['a', 'b', '-', '1'])).join('');
  const names = [...new Set(Array.from({ length: 200 }, word))].sort();
  for (const name of Array.from({ length: 300 }, word))
    expect(similar(name, names), name).toBe(nearestName(name, names, 2));
});

test.each([
  ['service-29x99', 'service-29099'],
  ['no-such-thing', null],
])('the search for %s reads few of 30,000 names', (name, meant) => {
  const all = Array.from({ length: 30_000 }, (_, at) => `service-${at}`).sort();
  const read = new Set<PropertyKey>();
  const names = new Proxy(all, { get: (target, key) => read.add(key) && Reflect.get(target, key) });
  expect(similar(name, names)).toBe(meant);
  expect(read.size).toBeLessThan(3_000);
});
