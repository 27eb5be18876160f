import type { Mutation } from '../mutation.ts';

const ofState = 'test/state/registry/further-environments.test.ts';
const ofVerdicts = 'test/projections/views/verdict/previews.gate.test.ts';

/** Separate environments and previews in the state machine and in the reports. */
export const furtherEnvironmentMutations: readonly Mutation[] = [
  {
    problem: null,
    title: "A preview replaces staging's instance with the same id",
    file: 'src/shared/replicated/environment-refusals.ts',
    search: '!isFurther(from) && !isFurther(to)',
    replacement: 'true',
    caughtBy: [{ test: ofState, named: 'a listed id' }],
  },
  {
    problem: null,
    title: 'A service keeps the counts of each preview that it ever had',
    file: 'src/state/registry/catalog/listed-service.ts',
    search: 'else if (sizeOf(counts) === 0) delete this.#environments[environment];',
    replacement: '',
    caughtBy: [{ test: ofState, named: 'previews that come and go' }],
  },
  {
    problem: null,
    title: 'A handover in a further environment cannot be confirmed',
    file: 'src/state/registry/locks/elections.ts',
    search: ', ...this.#vacancies.keysOf(name).sort()',
    replacement: '',
    caughtBy: [{ test: ofState, named: 'a handover and a lock' }],
  },
  {
    problem: null,
    title: 'A broken preview needs attention',
    file: 'src/projections/views/verdict/index.ts',
    search: '.needsAttention && !isPreview(key);',
    replacement: '.needsAttention;',
    caughtBy: [{ test: ofVerdicts, named: 'previews change no alarm' }],
  },
  {
    problem: null,
    title: 'The stored instances with prod in their Meta move to production one by one',
    file: 'src/state/registry/command-executor.ts',
    search: 'if (this.has.storedProduction && !had.storedProduction)',
    replacement: 'if (false)',
    caughtBy: [{ test: 'test/state/registry/stored-production.test.ts', named: 'move in one entry' }],
  },
];
