/**
 * The intended differences from the latest release. An entry may only be an addition, a corrected wrong result, a closed
 * security hole or the replaced sentences of a report. A difference that breaks a working program is a fault, and must not be listed.
 */

import type { ServiceFact } from '../../../src/shared/model/causes/service-facts.ts';
import { latestReleasedVersion } from '../../harness/released-programs.ts';
import type { Pattern } from './differences.ts';

interface Changes {
  /** The titles of the routes and RPCs that the release lacks. They get no requests. */
  readonly addedRoutes: readonly string[];
  readonly differences: readonly Pattern[];
}

const upWithoutCheck = /up \((\d+ of \d+ )?not checked\)/;

/** @param value a list of facts, or such lists by their kinds */
const factsIn = (value: unknown): ServiceFact[] => Object.values<ServiceFact>(Object(value)).flat();

/** A report names the environment of such a fact in a further fact. */
const isAboutMissingCheck = ({ kind, text }: ServiceFact): boolean =>
  kind === 'not_checked' || (kind === 'environment' && upWithoutCheck.test(text));

/** Only the entry of the latest release applies, so a new release begins with empty lists. */
const since: Readonly<Record<string, Changes>> = {
  '0.7.0': {
    addedRoutes: ['Consul PUT /agent/hosted/results'],
    differences: [
      {
        reason: 'Added: facts of the kind "not_checked". The API says that a later release can add kinds.',
        path: /facts(\.(not_checked|environment) in [\w-]+)?$/,
        when: ({ released, built }) => released === undefined && factsIn(built).every(isAboutMissingCheck),
      },
      {
        reason: 'Added: a fact names a dependency that is up only because nothing checks it.',
        path: /facts\.dependency in [\w-]+(\[\+\])?$/,
        when: ({ released, built }) =>
          released === undefined && [built].flat().every((fact) => upWithoutCheck.test(Object(fact).text)),
      },
      {
        reason:
          'Replaced sentences: the table of changes now gives the facts that only name a change before an outage.',
        title: /why/i,
        path: /\.facts\.changes\b/,
      },
      {
        reason: 'Replaced sentences: a move or an update shortly before a failure is a row, and no current fact.',
        path: /facts\.change in [\w-]+(\[\+\])?$/,
        // 0.7.0 could state a move in the new environment, and then omit it as a repeat in the one that lacks the instance.
        when: ({ released, built }) =>
          released === undefined
            ? [built].flat().every((fact) => Object(fact).seen === 'move')
            : built === undefined && factsIn(released).every(({ seen }) => seen === 'move' || seen === 'update'),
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
      {
        reason: 'Corrected: Consul always sends a coordinate, and the host agent sent null.',
        title: /GET \/agent\/self$/,
        path: /^body\.Coord$/,
        when: ({ released }) => released === null,
        needsAgent: true,
      },
    ],
  },
};

export const addedRoutes: readonly string[] = since[latestReleasedVersion]?.addedRoutes ?? [];
export const listedDifferences: readonly Pattern[] = since[latestReleasedVersion]?.differences ?? [];
