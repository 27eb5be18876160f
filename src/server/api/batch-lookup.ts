import type { ServiceLookup } from '../../shared/model/gateway.ts';
import type { ReadResponse, ServedOptions, ServedRegistry } from '../../shared/model/service.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

/** When the results of a call take more memory than this, the remaining lookups are left to the next call. */
const maxResultBytes = 1024 * 1024;

/** Runs the lookups in order, until their results exceed `maxResultBytes`. The first lookup always runs. */
export async function lookUpEach(
  registry: ServedRegistry,
  lookups: readonly ServiceLookup[],
  options: ServedOptions,
): Promise<ReadResponse<readonly InstanceRecord[]>[]> {
  let bytes = 0;
  const reserve = (more: number) => {
    bytes += more;
    return options.reserve?.(bytes);
  };
  // The first lookup waits until the state is as new as the caller needs it. The state can only get newer after that.
  const [first, later] = [{ ...options, reserve }, { ...options, reserve, consistency: 'stale' } as const];
  const results: ReadResponse<readonly InstanceRecord[]>[] = [];
  for (const { name, filter } of lookups) {
    const result = await registry.getInstances(name, filter, results.length === 0 ? first : later);
    results.push(options.consistency === 'stale' ? result : { ...result, staleness_ms: null });
    if (bytes > maxResultBytes) break;
  }
  return results;
}
