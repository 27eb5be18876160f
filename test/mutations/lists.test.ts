import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseSync } from 'vite';
import { describe, expect, test } from 'vitest';
import { readArguments } from './command.ts';
import { allMutations } from './lists/all.ts';
import { type Mutation, mutated } from './mutation.ts';

const project = join(import.meta.dirname, '../..');
const read = (file: string) => readFileSync(join(project, file), 'utf8');

/** Reads a file with the conformance suites or the stories that it runs, which have the titles of its tests. */
function readWithSuites(file: string): string {
  if (file.endsWith('/stories.gate.test.ts'))
    return read(file) + readdirSync(join(project, dirname(file), 'stories')).join();
  const suites = [...read(file).matchAll(/from '\.\/(conformance[\w-]*\.ts)'/g)];
  return read(file) + suites.map(([, suite = '']) => readWithSuites(join(dirname(file), suite))).join('');
}

describe('the bugs that the tests are tried with', () => {
  test.each(allMutations)('problem $problem: $title', (mutation) => {
    const { file } = mutation;
    const withBug = mutated(read(file), mutation);
    expect(withBug).not.toBe(read(file));
    // A syntax error would fail every test, and so would not show that a test notices the bug.
    if (file.endsWith('.ts')) expect(parseSync(file, withBug).errors).toEqual([]);
  });

  test('are each caught by something, and every test that is named exists', () => {
    for (const { title, caughtBy } of allMutations) {
      expect(caughtBy, title).not.toEqual([]);
      for (const catcher of caughtBy) {
        if (!('test' in catcher)) continue;
        expect(existsSync(join(project, catcher.test)), catcher.test).toBe(true);
        if (catcher.named) expect(readWithSuites(catcher.test), `${catcher.test}: ${title}`).toContain(catcher.named);
      }
    }
  });

  test('have unique titles and unique changes', () => {
    const titles = allMutations.map(({ title }) => title);
    expect(new Set(titles).size).toBe(titles.length);
    const changes = allMutations.map(({ file, search, replacement }) => JSON.stringify([file, search, replacement]));
    expect(new Set(changes).size).toBe(changes.length);
  });

  test('cover every known problem', () => {
    const problems = new Set(allMutations.map(({ problem }) => problem));
    const missing = Array.from({ length: 38 }, (_, index) => index + 1).filter((problem) => !problems.has(problem));
    expect(missing).toEqual([]);
  });
});

describe('a bug', () => {
  const bug: Mutation = { title: 'none', problem: 1, file: 'a.ts', search: 'x', replacement: '$&', caughtBy: [] };

  test('is put where its text is, as it stands', () => {
    expect(mutated('a x b', bug)).toBe('a $& b');
  });

  test('whose text is gone, or not the only one, is refused with its file', () => {
    expect(() => mutated('a b', bug)).toThrow('is not there in a.ts');
    expect(() => mutated('x x x', bug)).toThrow('is there 3 times in a.ts');
  });
});

describe('the command', () => {
  test('picks bugs by problem and by title', () => {
    const given = readArguments(['--only', '14', '--only', 'COMMITS MORE']);
    const problems = given?.mutations.map(({ problem }) => problem);
    expect(new Set(problems)).toEqual(new Set([13, 14]));
  });

  test.each([
    [['--only', '99'], '"99" is neither a problem nor a part of a title'],
    [['--jobs', '9'], '--jobs must be 1 to 4'],
    [['-o', 'yaml'], '--output must be one of text, markdown, json'],
  ])('reports what is wrong with %j', (parameters, message) => {
    expect(() => readArguments(parameters)).toThrow(message);
  });
});
