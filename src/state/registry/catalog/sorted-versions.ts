import semver from 'semver';
import { leastOf } from '../../../shared/replicated/collections/least.ts';

/** The most versions that the catalog shows for one service. */
export const maxVersions = 100;

/**
 * Sorts the newest versions by semver, newest first. It parses only those: parsing one takes up to 20 µs, so 60,000 would
 * block the event loop for a second.
 * @param versions the versions in any order. The choice is fastest if the newest ones come last.
 */
export function newestFirst(versions: readonly string[]): readonly string[] {
  const newest = leastOf(versions.toReversed(), maxVersions, (one, other) => compareUnparsed(other, one));
  return semver.rsort(newest.map((version) => new semver.SemVer(version))).map(({ raw }) => raw);
}

/** Compares the numbers in two versions by their values, and puts a release after its prereleases. */
function compareUnparsed(one: string, other: string): number {
  let at = 0;
  while (at < one.length && one[at] === other[at]) at++;
  const codeIn = (version: string): number => version.codePointAt(at) ?? Number.MAX_VALUE;
  return countDigits(one, at) - countDigits(other, at) || codeIn(one) - codeIn(other);
}

function countDigits(text: string, from: number): number {
  let end = from;
  while (text.charAt(end) >= '0' && text.charAt(end) <= '9') end++;
  return end - from;
}
