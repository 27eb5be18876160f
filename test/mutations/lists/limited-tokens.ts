import type { Mutation } from '../mutation.ts';

const caughtIn = (file: string) => [{ test: `test/server/api/access/limited-readers/${file}.gate.test.ts` }];

/** The limit of a token that may read only some services. */
export const limitedTokenMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A watch continues after its token was narrowed, so its client keeps hidden instances for good',
    file: 'src/state/registry/token-table.ts',
    search: '? listed.visibilityRevision : revision;',
    replacement: '? listed.visibilityRevision : undefined;',
    caughtBy: caughtIn('tokens'),
  },
  {
    problem: null,
    title: 'The refusal of a taken id names a hidden service',
    file: 'src/server/api/access/hidden-instances.ts',
    search: 'readLimit !== undefined &&',
    replacement: 'readLimit === null &&',
    caughtBy: caughtIn('refusals'),
  },
  {
    problem: null,
    title: 'A lookup of a hidden service fails the other lookups in the batch of a gateway',
    file: 'src/server/api/access/limited-readers.ts',
    search: 'if (lookups.every(({ name }) => name === hidden.name)) checkLookup(hidden, reader);',
    replacement: 'checkLookup(hidden, reader);',
    caughtBy: caughtIn('refusals'),
  },
  {
    problem: null,
    title: 'A watch that resumes with another token keeps the instances that only the former token saw',
    file: 'src/client/calls/watch-position.ts',
    search: 'if (continues && (before ?? this.#visibility) !== this.#visibility) {',
    replacement: 'if (continues && before === null) {',
    caughtBy: caughtIn('replaced'),
  },
  {
    problem: null,
    title: 'A gateway confirms the copy that a token got before its environment changed',
    file: 'src/server/api/rest/reads.ts',
    search: 'entityTag(result.revision, question, result.visibility)',
    replacement: 'entityTag(result.revision, question)',
    caughtBy: caughtIn('changes'),
  },
  {
    problem: null,
    title: 'A host agent of an earlier release shows all services of its host to a limited token',
    file: 'src/server/api/rest/tokens.ts',
    search: 'refuseEarlierAgent(identity, headers);',
    replacement: '',
    caughtBy: caughtIn('replaced'),
  },
  {
    problem: null,
    title: 'A host agent shows a JWT the services of one rule in the environments of another',
    file: 'src/agent/services/callers.ts',
    search: 'record.read_grants ?? [readGrantOf(record)]',
    replacement: '[readGrantOf(record)]',
    caughtBy: [{ test: 'test/visibility/property.gate.test.ts' }],
  },
];
