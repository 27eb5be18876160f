import { expect, test } from 'vitest';
import { generatedPages } from '../../scripts/docs/pages.ts';
import { findStaleFiles } from '../../scripts/docs/shapes/generated-files.ts';
import { referenceTables } from '../../scripts/docs/tables.ts';

test('the reference tables of the manual equal their sources', () => {
  for (const { path, stored, generated } of generatedPages()) {
    expect(stored, `${path} is out of date: run "npm run docs"`).toBe(generated);
  }
});

test('each reference table stands on exactly one page', () => {
  const blocks = generatedPages().flatMap(({ stored }) => stored.match(/(?<=<!-- generated:)\w+/g) ?? []);
  expect(blocks.sort()).toEqual(Object.keys(referenceTables()).sort());
});

test('the generated types of the responses equal their schemas', () => {
  const stale = findStaleFiles().map(({ path }) => path);
  expect(stale, 'These files are out of date: run "npm run docs"').toEqual([]);
});
