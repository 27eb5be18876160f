import type { Mutation } from '../mutation.ts';

const ofClients = 'test/client-cases/environment.test.ts';
const ofLabels = 'test/server/api/selector/previews.gate.test.ts';

/** Faults of the fallback from a preview to its base, and of the names that prevent a fallback. */
export const previewMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A client in a preview falls back to the base if a filter hides its own instances',
    file: 'src/client/discovery/environment-table.ts',
    search: 'counts.kinds, this.#claimsOn(name))',
    replacement: 'counts.kinds)',
    caughtBy: [{ test: ofClients, named: 'a broken preview does not fall back' }],
  },
  {
    problem: null,
    title: 'After a loss of data, the callers in a preview reach the base until the preview registers again',
    file: 'src/client/discovery/view-contents.ts',
    search: "const { environment = 'production', sharedWith",
    replacement: "const environment = '';\n  const { sharedWith",
    caughtBy: [{ test: 'test/client/discovery/environments.gate.test.ts', named: 'the return of the base' }],
  },
  {
    problem: null,
    title: 'A tag with the form of a preview finds all instances of staging while no instance has it',
    file: 'src/shared/model/selector/selector.ts',
    search: '-fallbackWord.length - 1) : undefined',
    replacement: '-fallbackWord.length - 1) : label',
    caughtBy: [{ test: ofLabels, named: 'an unused tag with the form of a preview finds nothing' }],
  },
  {
    problem: null,
    title: 'A kept name ends without a revision',
    file: 'src/state/registry/kept-names.ts',
    search: 'if (this.#movesCallers(name)) this.#announce(name);',
    replacement: '',
    caughtBy: [{ test: 'test/state/registry/kept-names/revisions.gate.test.ts' }],
  },
  {
    problem: null,
    title: 'The index of a peer region ignores the environments of this region',
    file: 'src/state/registry/command-executor.ts',
    search: 'this.copies.noteRevision(service, this.revision);',
    replacement: '',
    caughtBy: [{ test: 'test/state/registry/kept-names/revisions.gate.test.ts' }],
  },
  {
    problem: null,
    title: 'The rise to level 17 loses the names that unapplied entries keep',
    file: 'src/member/membership/level-keeper.ts',
    search: 'replacesNames && !this.#hasAppliedLog',
    replacement: 'false',
    caughtBy: [{ test: 'test/member/membership/level-keeper.test.ts' }],
  },
];
