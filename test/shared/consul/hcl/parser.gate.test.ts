import { expect, it } from 'vitest';
import { decodeSavedText } from '../../../../src/shared/base/text/saved-text.ts';
import { HclError } from '../../../../src/shared/consul/hcl/hcl-error.ts';
import { hclLimits, parseHcl } from '../../../../src/shared/consul/hcl/parser.ts';
import { SimulatedRandom } from '../../../simulation/random.ts';
import { invalidFiles, validFiles } from './files.ts';
import { RandomFiles } from './random-files.ts';

const asSaved = (text: string): string => decodeSavedText(Buffer.from(text));

/** @throws any error that is no `HclError` */
function mistakeIn(text: string): string | undefined {
  try {
    parseHcl(text);
    return undefined;
  } catch (error) {
    if (error instanceof HclError) return error.message;
    throw error;
  }
}

it.each(Object.entries(validFiles))('reads %s', (_, [text, value]) => {
  expect(parseHcl(asSaved(text)).root).toEqual(value);
});

it.each(invalidFiles)('names the place and the fix for %j, and quotes nothing', (text, messageStart) => {
  expect(mistakeIn(text)?.slice(0, messageStart.length)).toBe(messageStart);
  expect(mistakeIn(text)).not.toContain('s3cret');
});

it('keeps the names of built-in properties as data', () => {
  const { root } = parseHcl('__proto__ { a = 1 } constructor "__proto__" { toString = 2 }');
  expect(JSON.stringify(root)).toBe('{"__proto__":[{"a":1}],"constructor":[{"__proto__":[{"toString":2}]}]}');
  expect(Object.getPrototypeOf(root)).toBe(Object.prototype);
});

it.each([
  ['blocks', (depth: number) => `${'a {'.repeat(depth)}${'}'.repeat(depth)}`],
  ['labels', (depth: number) => `${'a '.repeat(depth)}{}`],
  ['lists', (depth: number) => `a = ${'['.repeat(depth)}${']'.repeat(depth)}`],
])('limits the nesting of %s', (_, nested) => {
  expect(mistakeIn(nested(hclLimits.nesting))).toBeUndefined();
  for (const depth of [hclLimits.nesting + 1, 100_000]) expect(mistakeIn(nested(depth))).toContain('at most 32 levels');
});

it('limits the size of a file', () => {
  const longest = `a = "${'b'.repeat(hclLimits.characters - 6)}"`;
  expect(parseHcl(longest).root.a).toHaveLength(hclLimits.characters - 6);
  expect(mistakeIn(`${longest}\n`)).toContain('at most 1,000,000 characters');
});

it.each([
  ['a comment', '/*', '*'],
  ['a number', 'a = ', '1'],
  ['a key', '', 'é'],
  ['an interpolation', 'a = "$', '{'],
  ['a heredoc', 'a = <<A\n', ' '],
])('refuses %s that fills the largest file', (_, start, filler) => {
  expect(mistakeIn(start.padEnd(hclLimits.characters, filler))).toMatch(/^line 1, column \d: /);
});

it('reads back random values in random styles', () => {
  const files = new RandomFiles(new SimulatedRandom('styles'));
  for (let round = 0; round < 300; round++) {
    const [value, text] = files.file();
    expect(JSON.stringify(parseHcl(asSaved(text)).root), text).toBe(JSON.stringify(value));
  }
});

it('reads a damaged file, or names a line of it', () => {
  const random = new SimulatedRandom('damage');
  const files = new RandomFiles(random);
  let refused = 0;
  for (let round = 0; round < 1000; round++) {
    const [, whole] = files.file();
    const at = random.integer(whole.length + 1);
    const inserted = random.pick(['', '/*', '${', '<<', 's3cret', ...'"\\{}[]=,\n-.09\0\uD800']);
    const text = whole.slice(0, at) + inserted + whole.slice(at + random.pick([0, 1, 5, whole.length]));
    const message = mistakeIn(text);
    if (message === undefined) continue;
    refused++;
    expect(Number(/^line (\d+), column \d+: .+$/.exec(message)?.[1]), text).toBeLessThanOrEqual(
      text.split('\n').length,
    );
    expect(message).not.toContain('s3cret');
  }
  expect(refused).toBeGreaterThan(500);
});
