import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { testsOfGuarantees } from './guarantees.ts';
import { allMutations } from './mutations/lists/all.ts';
import { background, isolated, underLoad } from './suites.ts';

const project = join(import.meta.dirname, '..');
const read = (path: string) => readFileSync(join(project, path), 'utf8');

const sources = readdirSync(join(project, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.test.ts'))
  .map((path) => ({ path: `test/${path.replaceAll('\\', '/')}`, text: read(`test/${path}`) }));
const core = sources.filter(({ path }) => !/\.(gate|long)\.test\.ts$/.test(path));
const isLong = (file: string) => file.endsWith('.long.test.ts');
const isInGate = (file: string) => !isLong(file) && sources.some(({ path }) => path === file);

test('each guarantee of the consistency page names tests that the gate runs', () => {
  const promised = read('docs/consistency.md')
    .replaceAll(/\[([^\]]+)\]\([^)]+\)/g, '$1')
    .split('\n## ')[1]
    ?.match(/(?<=^- \*\*).+?(?=[.,]?\*\*)/gm);
  expect(Object.keys(testsOfGuarantees)).toEqual(promised);
  for (const [guarantee, tests] of Object.entries(testsOfGuarantees)) {
    expect(tests, guarantee).not.toEqual([]);
    expect(
      tests.filter((file) => !isInGate(file)),
      guarantee,
    ).toEqual([]);
  }
});

test('the name of each test file has a known suite', () => {
  const paths = sources.map(({ path }) => path);
  expect(paths.filter((path) => !/\/[^./]+(\.gate|\.long)?\.test\.ts$/.test(path))).toEqual([]);
});

test('the lists name files that the gate runs', () => {
  const files = [...isolated, ...background, ...underLoad];
  expect(files.filter((file) => !isInGate(file))).toEqual([]);
});

test('no known bug depends only on the long checks', () => {
  const lost = allMutations.filter(({ caughtBy }) => caughtBy.every((each) => 'test' in each && isLong(each.test)));
  expect(lost.map(({ title }) => title)).toEqual([]);
});

test('each file that replaces a module runs isolated', () => {
  const replacing = sources.filter(({ text }) => /^vi\.mock\(/m.test(text)).map(({ path }) => path);
  expect(replacing.filter((path) => !isolated.includes(path))).toEqual([]);
});

test('no test of the core measures the heap or CPU time', () => {
  const measures = /\/garbage\.ts'|process\.(cpu|memory)Usage\(|from\s'node:v8'/;
  expect(core.filter(({ text }) => measures.test(text)).map(({ path }) => path)).toEqual([]);
});

test('no test of the gate gives a wait a short limit of its own', () => {
  const shortLimit = /(?<!Resolver\(\{ )\btimeout: [1-5]?\d_000\b/;
  const impatient = sources.filter(({ path, text }) => !isLong(path) && shortLimit.test(text));
  expect(impatient.map(({ path }) => path)).toEqual([]);
});

test('each test of the core that advances the clock of a member stops real time', () => {
  const mixing = core.filter(
    ({ text }) => /(clock|registry)\.advance\(/.test(text) && !text.includes('/virtual-time.ts'),
  );
  expect(mixing.map(({ path }) => path)).toEqual([]);
});
