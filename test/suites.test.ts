import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { testsOfGuarantees } from './guarantees.ts';
import { allMutations } from './mutations/lists/all.ts';
import { background, core, isolated, onEachNode, onOuterNodes, onRequest, pathOf } from './suites.ts';

const project = join(import.meta.dirname, '..');
const read = (path: string) => readFileSync(join(project, path), 'utf8');
const exists = (name: string) => existsSync(join(project, pathOf(name)));
const isInGate = (name: string) => exists(name) && !onRequest.some(({ file, titles }) => file === name && !titles);

const sources = readdirSync(join(project, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.test.ts'))
  .map((path) => ({ path: `test/${path.replaceAll('\\', '/')}`, text: read(`test/${path}`) }));
const filesWith = (title: string) => sources.filter(({ text }) => text.includes(title)).map(({ path }) => path);

test('each guarantee of the consistency page names tests that the gate runs', () => {
  const promised = read('docs/consistency.md')
    .replaceAll(/\[([^\]]+)\]\([^)]+\)/g, '$1')
    .split('\n## ')[1]
    ?.match(/(?<=^- \*\*).+?(?=[.,]?\*\*)/gm);
  expect(Object.keys(testsOfGuarantees)).toEqual(promised);
  for (const [guarantee, tests] of Object.entries(testsOfGuarantees)) {
    expect(tests, guarantee).not.toEqual([]);
    expect(
      tests.filter((name) => !isInGate(name)),
      guarantee,
    ).toEqual([]);
  }
});

test('the lists name files that exist', () => {
  const names = [
    ...isolated,
    ...core,
    ...background,
    ...onEachNode,
    ...onOuterNodes,
    ...onRequest.map(({ file }) => file),
  ];
  expect(names.filter((name) => !exists(name))).toEqual([]);
});

test.each(onRequest)('what the gate leaves out of $file exists, and is covered', ({ file, titles = [], coveredBy }) => {
  // The gate skips a title in every file.
  for (const title of titles) expect(filesWith(title), title).toEqual([pathOf(file)]);
  expect(coveredBy).not.toEqual([]);
  expect(coveredBy.filter((name) => !isInGate(name))).toEqual([]);
});

test.each(onRequest.filter(({ knownBug }) => knownBug !== null))(
  'the known bug of $file is caught by a file that covers it',
  ({ coveredBy, knownBug }) => {
    const { caughtBy = [] } = allMutations.find(({ title }) => title === knownBug) ?? {};
    const catching = caughtBy.flatMap((catcher) => ('test' in catcher ? [catcher.test] : []));
    expect(
      coveredBy.filter((name) => catching.includes(pathOf(name))),
      `No file of coveredBy is listed as catching "${knownBug}".`,
    ).not.toEqual([]);
  },
);

test('no known bug depends on a file of which the gate skips tests', () => {
  const skipped = onRequest.map(({ file }) => pathOf(file));
  const lost = allMutations.filter(({ caughtBy }) =>
    caughtBy.every((each) => 'test' in each && skipped.includes(each.test)),
  );
  expect(lost.map(({ title }) => title)).toEqual([]);
});

test('each file that replaces a module runs isolated', () => {
  const replacing = sources.filter(({ text }) => /^vi\.mock\(/m.test(text)).map(({ path }) => path);
  expect(replacing.filter((path) => !isolated.map(pathOf).includes(path))).toEqual([]);
});

test('no test of the core measures the heap or CPU time', () => {
  const measures = /\/garbage\.ts'|process\.(cpu|memory)Usage\(|from\s'node:v8'/;
  expect(core.filter((name) => measures.test(read(pathOf(name))))).toEqual([]);
});

test('each test of the core that advances the clock of a member stops real time', () => {
  const mixing = core.filter((name) => {
    const text = read(pathOf(name));
    return /(clock|registry)\.advance\(/.test(text) && !text.includes('/virtual-time.ts');
  });
  expect(mixing).toEqual([]);
});
