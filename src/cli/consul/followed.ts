import { z } from 'zod';
import { inParallel } from '../../shared/base/in-parallel.ts';
import type { HealthEntry } from '../../shared/consul/imported.ts';
import { nativeNamesOf } from '../../shared/model/consul/native-names.ts';
import { type ConsulApi, readBody } from '../../sync/consul/consul-api.ts';
import { parallelReads } from '../../sync/consul/consul-reads.ts';
import { syncedId } from '../../sync/consul/synced-instance.ts';

const sourceList = z.object({ sources: z.array(z.object({ name: z.string(), kind: z.string() })) });
const instanceList = z.array(z.object({ id: z.string() }));

/** Finds the entries that a sync already keeps in the registry, and returns the source of each. */
export async function followedAmong(
  entries: readonly HealthEntry[],
  manifest: ConsulApi,
): Promise<ReadonlyMap<HealthEntry, string>> {
  const followed = new Map<HealthEntry, string>();
  const read = async <T>(path: string, schema: z.ZodType<T>) =>
    readBody(await manifest.attempt({ method: 'GET', path }), schema);
  const sources = (await read('/v1/sources', sourceList))?.sources.filter(({ kind }) => kind === 'consul') ?? [];
  const byName = Map.groupBy(sources.length > 0 ? entries : [], ({ Service }) => Service.Service);
  await inParallel([...byName], parallelReads, async ([name, ofService]) => {
    // A lookup by the source also finds the instances in further environments.
    const paths = nativeNamesOf(name).flatMap((listed) =>
      sources.map((source) => `/v1/services/${listed}/instances?source=${source.name}`),
    );
    const lists = await Promise.all(paths.map((path) => read(path, instanceList)));
    const ids = new Set(lists.flatMap((instances) => instances?.map(({ id }) => id) ?? []));
    for (const entry of ofService) {
      const source = sources.find((each) => ids.has(syncedId(entry, each.name)));
      if (source) followed.set(entry, source.name);
    }
  });
  return followed;
}
