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

const upWithoutCheck = 'up (not checked)';

/** Only the entry of the latest release applies, so a new release begins with empty lists. */
const since: Readonly<Record<string, Changes>> = {
  '0.7.0': {
    addedRoutes: [],
    differences: [
      {
        reason: 'Added: facts of the kind "not_checked". The API says that a later release can add kinds.',
        path: /facts\.not_checked in [\w-]+$/,
        when: ({ released }) => released === undefined,
      },
      {
        reason: 'Added: a fact names a dependency that is up only because nothing checks it.',
        path: /facts\.dependency in [\w-]+(\[\+\])?$/,
        when: ({ released, built }) =>
          released === undefined && [built].flat().every((fact) => Object(fact).text.includes(upWithoutCheck)),
      },
      {
        reason:
          'Corrected: the verdicts of MCP, which are words for a model, called a service "up" that nothing checks.',
        title: /^MCP/,
        path: /\.(verdict|dependency_status\.[^.]+)$/,
        when: ({ released = 'up', built }) => released === 'up' && built === upWithoutCheck,
      },
      {
        reason: 'Added: doctor warns about instances that nothing checks, and keeps its exit code.',
        title: /^command doctor/,
        path: /^body\[\+\]$/,
        when: ({ built }) => Object(built).check === 'checks' && Object(built).result === 'warning',
      },
      {
        reason: 'Corrected: Consul sends no empty Proxy below agent/, and a typed Java client could not parse it.',
        title: /GET \/agent/,
        path: /\.Proxy$/,
        when: ({ released, built }) => built === undefined && JSON.stringify(released) === '{}',
      },
    ],
  },
};

export const addedRoutes: readonly string[] = since[latestReleasedVersion]?.addedRoutes ?? [];
export const listedDifferences: readonly Pattern[] = since[latestReleasedVersion]?.differences ?? [];
