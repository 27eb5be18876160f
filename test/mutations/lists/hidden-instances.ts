import type { Catcher, Mutation } from '../mutation.ts';

const caughtBy: readonly Catcher[] = [{ test: 'test/visibility/property.gate.test.ts' }];

/** These bugs show that the property of visibility finds different ways in which a hidden instance can get out. */
export const hiddenInstanceMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'Callers that see different instances share a cached listing',
    file: 'src/member/service/listings.ts',
    search: '    const { visibility } = options;\n    const seen = keyOfVisibility(\n      visibility,',
    replacement: '    const { visibility } = options;\n    const seen = keyOfVisibility(\n      undefined,',
    caughtBy,
  },
  {
    problem: null,
    title: 'Watches and the history show the hidden side of a move between environments',
    file: 'src/projections/history/visible-side.ts',
    search: 'return isShown ? asRegistration(event) : asDeregistration(event);',
    replacement: 'return event;',
    caughtBy,
  },
  {
    problem: null,
    title: 'A limited reader gets the overview',
    file: 'src/server/api/operations.ts',
    search:
      'read(({ registry }, query: ReportQuery | undefined, options) =>\n    registry.overview({ ...options, ...query }),\n  )',
    replacement:
      'forLimitedReaders(read(({ registry }, query, options) => registry.overview({ ...options, ...query })))',
    caughtBy,
  },
];
