import type { Mutation } from '../mutation.ts';

const caughtBy = [{ test: 'test/server/api/accepted-requests.gate.test.ts' }];

/** Bugs with which requests that the API accepts can stop a cluster. */
export const acceptedRequestMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A roster miscounts an instance that stops standing for a node',
    file: 'src/projections/roster/rosters.ts',
    search: 'if (standsForNodes(service)) return void this.#boot(',
    replacement:
      "if (standsForNodes(service) && typeof event.instance.registration.metadata.manifest_node === 'string') return void this.#boot(",
    caughtBy,
  },
  {
    problem: null,
    title: 'A roster keeps the whole node name of a departed instance',
    file: 'src/projections/roster/footprint.ts',
    search: 'text.slice(0, maxTextCharacters)',
    replacement: 'text',
    caughtBy,
  },
  {
    problem: null,
    title: 'A roster keeps the whole site of a departed instance',
    file: 'src/projections/roster/footprint.ts',
    search: 'site.length > maxSiteCharacters',
    replacement: 'false',
    caughtBy,
  },
];
