import semver from 'semver';
import { expect, test } from 'vitest';
import { maxVersions, newestFirst } from '../../../../src/state/registry/catalog/sorted-versions.ts';

const versionOf = (i: number) => `1.${i % 7}.${i}${i % 3 === 0 ? `-rc.${i % 5}` : ''}`;

test('sorts versions, newest first', () => {
  expect(newestFirst(['1.2.0', '1.10.0', '1.10.0-rc.1', '2.0.0'])).toEqual(['2.0.0', '1.10.0', '1.10.0-rc.1', '1.2.0']);
});

test.each([1, 7, 299, 599])('keeps the newest versions, in whatever order they were registered (step %i)', (step) => {
  const versions = Array.from({ length: 600 }, (_, i) => versionOf((i * step) % 600));
  expect(newestFirst(versions)).toEqual(semver.rsort([...versions]).slice(0, maxVersions));
});

test('keeps a release and the last of its many builds', () => {
  const builds = Array.from({ length: 60_000 }, (_, i) => `2.0.0-build.${i}`);
  expect(newestFirst(['2.0.0', ...builds, '1.10.0'])).toEqual(['2.0.0', ...builds.slice(1 - maxVersions).reverse()]);
});
