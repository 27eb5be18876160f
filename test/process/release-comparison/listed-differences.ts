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

const kindsOf = (facts: readonly unknown[]): string => facts.map((fact) => Object(fact).kind).join();

/** Release 0.6.0 could state one drain both as a change and as evidence. */
function withoutRepeatedDrains(facts: readonly { kind: string; text: string }[]): unknown[] {
  const drains = facts.filter(({ kind, text }) => kind === 'evidence' && text.includes(' was drained '));
  return facts.filter(({ kind, text }) => kind !== 'change' || !drains.some((drain) => drain.text === text));
}

/** Only the entry of the latest release applies, so a new release begins with empty lists. */
const since: Readonly<Record<string, Changes>> = {
  '0.6.0': {
    addedRoutes: ['gRPC /manifest.v1.Admin/CreateLimitedToken'],
    differences: [
      {
        reason: 'Corrected: Envoy ignored the weights of instances, because it reads only those of endpoints.',
        title: /^xDS/,
        path: /\.lb_endpoints\[\]\.load_balancing_weight$/,
        when: ({ released }) => released === null,
      },
      {
        reason: 'Corrected: Envoy sent calls to drained or distant instances while better ones still worked.',
        title: /^xDS/,
        path: /^body\[\]\.policy$/,
        when: ({ released, built }) => released === null && Object(built).overprovisioning_factor !== undefined,
      },
      {
        reason:
          'Corrected: expect did not know an environment whose only instance had moved there while it was drained.',
        title: /^expectation after a drained move/,
        path: /^status$/,
        when: ({ released, built }) => released === 404 && built === 200,
      },
      {
        reason:
          "Corrected: an instance that had only failed or moved counted as restarted, and another instance's new version hid a restart.",
        path: /facts\.restart in \w+(\[\+\])?$/,
        when: ({ released, built }) =>
          released
            ? !built && [released].flat().every((fact) => Object(fact).subject.startsWith('mover-'))
            : [built].flat().every((fact) => ['new_registration', 'repeated_failures'].includes(Object(fact).seen)),
      },
      {
        reason: 'Corrected: why took a later change of a drained instance for the beginning of its drain.',
        title: /why/i,
        path: /^body(\.explanation)?\.facts(\[\]\.kind|\[\+\])?$/,
        when: ({ released, built }) => {
          if (Array.isArray(released)) return kindsOf(withoutRepeatedDrains(released)) === kindsOf([built].flat());
          return released ? [released, built].sort().join() === 'change,evidence' : Object(built).kind === 'change';
        },
      },
      {
        reason: 'Added: a registration still succeeds, but warns about a tag that looks like an environment.',
        path: /\.warnings(\[\+\])?$/,
        when: ({ released, built }) =>
          !released && [built].flat().every((each) => Object(each).field === 'metadata.tags'),
      },
      {
        reason: 'Added: doctor warns about the same tags, and keeps its exit code.',
        title: /^command doctor/,
        path: /^body\[\+\]$/,
        when: ({ built }) => Object(built).result === 'warning' && / tag "/.test(Object(built).details),
      },
      {
        reason: 'Added: facts of the kind "change". The API of 0.6.0 says that a later release can add kinds.',
        path: /facts\.change in \w+$/,
      },
      {
        reason:
          'Corrected: equal losses with different senders were stated as different reasons. One fact now names all.',
        path: /facts\.loss in \w+$/,
        when: ({ released, built }) => {
          const named = [built].flat().flatMap((fact) => Object(fact).instances ?? Object(fact).subject);
          return Array.isArray(released) && released.every(({ subject }) => named.includes(subject));
        },
      },
      {
        reason: 'Added: a prepared query also searches a further environment, so its index counts the changes there.',
        title: /execute$/,
        path: /^headers\.x-consul-index$/,
        when: ({ request }) => /query\/(staging-|[\w-]+-on-)/.test(request),
      },
      {
        reason: 'Added: the overview has a note on an environment from which an instance has moved away.',
        path: /\.service_notes(\[\+\])?$/,
        when: ({ released, built }) =>
          !released && [built].flat().every((each) => JSON.stringify(each).includes(' moved from ')),
      },
      {
        reason: 'Added: the number of notes includes those on moves.',
        path: /\.service_notes_total$/,
        when: ({ released, built }) => Number(built) > Number(released ?? 0),
      },
      {
        reason: 'Added: the tools of MCP also accept the names of further environments.',
        title: /^MCP tools\/list/,
        path: /\.environment\.enum$/,
        when: ({ built }) => built === undefined,
      },
    ],
  },
};

export const addedRoutes: readonly string[] = since[latestReleasedVersion]?.addedRoutes ?? [];
export const listedDifferences: readonly Pattern[] = since[latestReleasedVersion]?.differences ?? [];
