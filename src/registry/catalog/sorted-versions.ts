import semver from 'semver';

/** In the catalog, of each service. */
export const maxVersions = 100;

/**
 * Newest first, and only those that were registered last: to parse one takes up to 20 µs, so 60,000 of them would block the
 * event loop for a second.
 * @param versions in the order in which they were registered
 */
export function newestFirst(versions: readonly string[]): readonly string[] {
  const parsed = versions.slice(-maxVersions).map((version) => new semver.SemVer(version));
  return semver.rsort(parsed).map(({ raw }) => raw);
}
