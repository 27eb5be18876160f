import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const guides = ['calls', 'why', 'restart', 'failures', 'environments', 'consul', 'recovery', 'linux'];

// A guide must be read in five minutes. Exceptions, formulas and fields belong on its reference page.
test.each(guides)('docs/%s.md has at most 1,500 words, including its code', (guide) => {
  const text = readFileSync(new URL(`../../docs/${guide}.md`, import.meta.url), 'utf8');
  expect(text.match(/\S+/g)?.length).toBeLessThanOrEqual(1_500);
});
