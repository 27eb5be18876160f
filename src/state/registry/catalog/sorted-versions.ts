import semver from 'semver';

/** The most versions that the catalog shows for one service. */
export const maxVersions = 100;

/**
 * Sorts the most recently registered versions by semver, newest first. Older versions are omitted: parsing one takes up
 * to 20 µs, so 60,000 would block the event loop for a second.
 * @param versions the versions in the order in which they were registered
 */
export function newestFirst(versions: readonly string[]): readonly string[] {
  const parsed = versions.slice(-maxVersions).map((version) => new semver.SemVer(version));
  return semver.rsort(parsed).map(({ raw }) => raw);
}
