import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { tools } from '../../scripts/tools/tools.ts';

const urlOf = (path: string) => new URL(`../../${path}`, import.meta.url);
const read = (path: string) => readFileSync(urlOf(path), 'utf8');
const pages = [
  'CONTRIBUTING.md',
  'docs/internals/testing.md',
  'docs/internals/recipes.md',
  'docs/internals/releasing.md',
  'test/README.md',
];

test.each(pages)('the files and folders that %s names exist', (page) => {
  const paths = read(page).match(/(?<=`)(?:src|test|proto|scripts|clients|\.ci|\.github)\/[\w./-]*(?=`)/g) ?? [];
  expect(paths.length).toBeGreaterThan(5);
  expect(paths.filter((path) => !existsSync(urlOf(path)))).toEqual([]);
});

test.each(pages)('the npm scripts and tools that %s names exist', (page) => {
  const { scripts } = JSON.parse(read('package.json'));
  const names = read(page).match(/(?<=npm run )[\w:-]+/g) ?? [];
  expect(names).not.toEqual([]);
  expect(names.filter((name) => !(name in scripts))).toEqual([]);
  const named = read(page).match(/(?<=npm run tool -- )[\w:-]+/g) ?? [];
  expect(named.filter((name) => !tools.some((tool) => tool.name === name))).toEqual([]);
});
