import type { CallOptions } from '../../../src/shared/model/service.ts';
import type { SourceService } from '../../../src/shared/model/sources/source-service.ts';
import {
  parseOpenSource,
  parseSourceChange,
  parseSourceKey,
} from '../../../src/shared/model/validation/source-requests.ts';
import { defaultSourceTimes } from '../../../src/shared/replicated/sources/sources.ts';
import type { FakeRegistry } from './fake-registry.ts';

/**
 * Sources with the real validation, which store nothing. The tests of rights and protocols use them.
 * @param registry records the options of each call, and says whether the calls fail
 */
export function fakeSources(registry: Pick<FakeRegistry, 'seen' | 'failure'>): SourceService {
  async function noting<Out>(options: CallOptions | undefined, respond: () => Out): Promise<Out> {
    registry.seen.push(options ?? {});
    if (registry.failure) throw registry.failure;
    return respond();
  }
  const empty = { state: 'behind', instances: 0, synced_at: null, age: 0, ...defaultSourceTimes } as const;
  return {
    open: (input, options) =>
      noting(options, () => {
        const { name, kind } = parseOpenSource(input);
        return { lease_id: 1, source: { name, kind, ...empty } };
      }),
    change: (input, options) => noting(options, () => ({ revision: 0, refused: parseSourceChange(input).refused })),
    delete: (input, options) =>
      noting(options, () => {
        parseSourceKey(input);
        return { removed: 0 };
      }),
    list: (options) => noting(options, () => ({ value: [], revision: 0, leader: null, staleness_ms: null })),
  };
}
