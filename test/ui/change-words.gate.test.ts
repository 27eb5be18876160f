import { expect, test } from 'vitest';
import { phraseOf, withoutImpliedDrain } from '../../src/ui/parts/lists/change-words.ts';

test.each([
  ['maintenance', 'false', 'true', 'maintenance began'],
  ['maintenance', 'true', 'false', 'maintenance ended'],
  ['warning', 'false', 'true', 'warning began'],
  ['presumed', 'up', 'unhealthy', 'now presumed unhealthy'],
  ['presumed', 'up', '', 'no longer presumed to run'],
  ['weight', '100', '5', null],
])('words a change of %s from "%s" to "%s"', (field, before, after, phrase) => {
  expect(phraseOf({ field, before, after })).toBe(phrase);
});

test('omits a drain only if it is part of the maintenance', () => {
  const began = (field: string) => ({ field, before: 'false', after: 'true' });
  expect(withoutImpliedDrain([began('draining'), began('maintenance')])).toEqual([began('maintenance')]);
  expect(withoutImpliedDrain([began('draining')])).toEqual([began('draining')]);
});
