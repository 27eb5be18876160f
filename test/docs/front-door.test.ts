import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

test('the README has at most 1,100 words, including its code', () => {
  expect(read('README.md').match(/\S+/g)?.length).toBeLessThanOrEqual(1_100);
});

test.each([
  ['README.md', '?list=true'],
  ['docs/tutorial.md', 'chora-manifest get billing'],
  ['docs/languages.md', '?list=true'],
  ['docs/rest.md', '?list=true'],
  ['docs/grpc.md', 'registry.GetService('],
])('%s needs no advanced term up to the end of the section with its first lookup', (page, lookup) => {
  const sections = read(page).split(/^## /m);
  const last = sections.findIndex((section) => section.includes(lookup));
  expect(last).not.toBe(-1);
  expect(sections.slice(0, last + 1).join()).not.toMatch(/presumed|claim|roster|verdict|feature level/i);
});

test('the page on gRPC shows the service config of the examples', () => {
  expect(read('docs/grpc.md')).toContain(read('examples/grpc-go/service-config.json'));
});
