import { expect, test } from 'vitest';
import { filesBelow, read } from './imports.ts';

const folders = ['cli', 'ui', 'projections/views'];

/** An expression whose value is a message or a reason. */
const text = String.raw`(?:\b(?:message|reason|advice)|\berrorText\(\w+\))`;

const comparisons = [
  String.raw`${text}\??\.(?:includes|startsWith|endsWith|match|matchAll|search|indexOf)\(`,
  String.raw`\/[a-z]*\.(?:test|exec)\([\w.?]*${text}`,
  String.raw`(?<!typeof [\w.?]*)${text} [!=]== ['"\x60][^'"\x60]`,
].map((source) => new RegExp(source));

const compares = (line: string) => comparisons.some((pattern) => pattern.test(line));

test('no command, page or view compares a message with a text, because better wording must not change behaviour', () => {
  const files = folders.flatMap((folder) => filesBelow(`src/${folder}`).map((file) => `src/${folder}/${file}`));
  const found = files.flatMap((file) =>
    read(file)
      .split('\n')
      .flatMap((line, at) => (compares(line) ? `${file}:${at + 1}` : [])),
  );
  expect(found, 'Use the code, the field or the problem of the error (src/shared/replicated/errors.ts)').toEqual([]);
});

test.each([
  ["refusal.reason?.includes('expired')", true],
  ['/Unrecognized key/.test(error.message)', true],
  ["event.reason === 'resigned'", true],
  ['errorText(error).startsWith(prefix)', true],
  ["reason === ''", false],
  ["typeof body.message === 'string'", false],
])('%s counts as a comparison: %s', (line, expected) => {
  expect(compares(line)).toBe(expected);
});
