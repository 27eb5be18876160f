/**
 * The intended differences from the latest release. An entry may only be an addition, a corrected wrong result, a closed
 * security hole or the replaced sentences of a report. A difference that breaks a working program is a fault, and must not be listed.
 * Empty both lists after a release.
 */

import type { Pattern } from './differences.ts';

/** The titles of the routes and RPCs that the release lacks. They get no requests. */
export const addedRoutes: readonly string[] = [];

export const listedDifferences: readonly Pattern[] = [];
