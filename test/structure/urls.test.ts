import { expect, test } from 'vitest';
import { filesBelow, read } from './imports.ts';

test('no source calls URL.canParse, whose result for a host with an umlaut changes while Node.js 20 runs', () => {
  const files = filesBelow('src').map((file) => `src/${file}`);
  const found = files.filter((file) => /(?<!`URL)\.canParse\b/.test(read(file)));
  expect(found, 'Use parseUrl (src/shared/base/parse-url.ts)').toEqual([]);
});
