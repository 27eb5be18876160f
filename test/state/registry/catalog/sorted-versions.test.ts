import semver from 'semver';
import { expect, test } from 'vitest';
import { maxVersions, newestFirst } from '../../../../src/state/registry/catalog/sorted-versions.ts';

const versionOf = (i: number) => `1.${i % 7}.${i}${i % 3 === 0 ? `-rc.${i % 5}` : ''}`;

test('sorts versions, newest first', () => {
  expect(newestFirst(['1.2.0', '1.10.0', '1.10.0-rc.1', '2.0.0'])).toEqual(['2.0.0', '1.10.0', '1.10.0-rc.1', '1.2.0']);
});

test('omits all but the versions that were registered last', () => {
  const versions = Array.from({ length: 60_000 }, (_, i) => versionOf(i));
  expect(newestFirst(versions)).toEqual(semver.rsort(versions.slice(-maxVersions)));
});
