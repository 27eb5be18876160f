import type { Mutation } from '../mutation.ts';

const ofEnvironments = [{ test: 'test/server/api/selector/further-environments.gate.test.ts' }];
const ofReaders = [{ test: 'test/server/api/access/filtered-reads.gate.test.ts' }];

/** Bugs with which a lookup sees other instances than it should. */
export const visibilityMutations: readonly Mutation[] = [
  {
    problem: null,
    title: "A text in Consul's Meta.environment that looks like a further environment hides the service",
    file: 'src/shared/model/consul/native-fields.ts',
    search: "key === 'environment' ? environment !== undefined : ",
    replacement: '',
    caughtBy: ofEnvironments,
  },
  {
    problem: null,
    title: 'The total of a list counts the instances of hidden environments',
    file: 'src/state/registry/catalog/instance-search.ts',
    search: 'total -= service.sizeIn(environment)',
    replacement: 'total -= 0',
    caughtBy: [{ test: 'test/state/registry/catalog/visible-totals.test.ts' }],
  },
  {
    problem: null,
    title: 'An xDS stream gets changes for a moment after its token was narrowed',
    file: 'src/server/api/xds/stream.ts',
    search: 'call.requireValidToken();',
    replacement: '',
    caughtBy: ofReaders,
  },
];
