import { expect, test } from 'vitest';
import { sortedWithoutImportRecords } from '../../../../src/shared/model/keys/import-records.ts';

const records = ['.chora-manifest/imported/a', '.chora-manifest/imported/b'];
const before = ['-a', '.chora-manifest/imported'];
const behind = ['.chora-manifest/imported0', 'a'];

function listed(keys: readonly string[], askedKey: string): string[] {
  const entries = keys.map((key) => ({ key }));
  return sortedWithoutImportRecords(entries, askedKey).map(({ key }) => key);
}

test.each([
  [before, behind],
  [before, []],
  [[], behind],
  [[], []],
])('a sorted list loses only the records between %j and %j', (first, last) => {
  expect(listed([...first, ...records, ...last], '')).toEqual([...first, ...last]);
  expect(listed([...first, ...last], '')).toEqual([...first, ...last]);
});

test('a list keeps the records if the read names their prefix', () => {
  expect(listed(records, '.chora-manifest/imported/')).toEqual(records);
});
