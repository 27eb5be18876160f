/**
 * The intended differences from the latest release. An entry may only be an addition, a corrected wrong result or a closed
 * security hole. A difference that breaks a working program is a fault, and must not be listed.
 */

import { latestReleasedVersion } from '../../harness/released-programs.ts';
import type { Pattern } from './differences.ts';

interface Changes {
  /** The titles of the routes and RPCs that the release lacks. They get no requests. */
  readonly addedRoutes: readonly string[];
  readonly differences: readonly Pattern[];
}

/** Only the entry of the latest release applies, so a new release begins with empty lists. */
const since: Readonly<Record<string, Changes>> = {
  '0.7.0': {
    addedRoutes: [],
    differences: [],
  },
};

export const addedRoutes: readonly string[] = since[latestReleasedVersion]?.addedRoutes ?? [];
export const listedDifferences: readonly Pattern[] = since[latestReleasedVersion]?.differences ?? [];
