import { isFurther } from '../../../shared/replicated/environment-names.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { askMember } from '../../access/ask-member.ts';
import { useResponse } from '../../access/use-response.ts';
import { useSources } from '../../parts/sources.ts';

/** Manifest's own API does not show what a client of Consul's API registered, so this module reads Consul's API. */

/** The fields of an element of `/v1/health/service/NAME` that the page shows. */
export interface ConsulEntry {
  readonly Service: { readonly ID: string; readonly Service: string; readonly Tags: readonly string[] | null };
  readonly Checks: readonly { readonly Type: string; readonly Notes: string }[];
}

/** Several names in Consul, such as `a_b` and `a.b`, can have the same native name. The page reads at most this many lists. */
const maxLists = 5;

/** `toRegistration` in `shared/consul/mapping.ts` ends each id with this hash. */
const hashAtEnd = /-[0-9a-f]{12}$/;

/** Consul's API shows the instances of a further environment only to a lookup with its name as a tag. */
async function readEntries(instances: readonly InstanceRecord[]): Promise<readonly ConsulEntry[]> {
  const lists = new Map<string, { readonly name: string; readonly tag: string | undefined }>();
  for (const { name, consul_name = name, metadata } of instances) {
    const tag = isFurther(metadata.environment) ? metadata.environment : undefined;
    lists.set(`${consul_name} ${tag}`, { name: consul_name, tag });
  }
  const untaggedFirst = [...lists.values()].sort((a, b) => Number(Boolean(a.tag)) - Number(Boolean(b.tag)));
  const reads = untaggedFirst.slice(0, maxLists).map(({ name, tag }) => {
    const path = `/v1/health/service/${encodeURIComponent(name)}`;
    // A host agent with `hide_failed` would otherwise omit the failed instances.
    const query = new URLSearchParams({ passing: 'false', ...(tag && { tag }) });
    return askMember<ConsulEntry[]>({ method: 'GET', path, query });
  });
  return (await Promise.all(reads)).flat();
}

/** Returns the instances of a service that were registered through Consul's API or synced from Consul, as that API shows them. */
export function useConsulEntries(name: string, instances: readonly InstanceRecord[] | null): readonly ConsulEntry[] {
  // A sync from another Manifest can pass on instances from Consul too, so only Kubernetes is ruled out.
  const sources = new Set(useSources().flatMap(({ name, kind }) => (kind === 'kubernetes' ? [] : name)));
  const mayBeFromConsul = ({ id, permanent, source }: InstanceRecord): boolean =>
    source === undefined ? permanent === true && hashAtEnd.test(id) : sources.has(source);
  const fromConsul = instances?.filter(mayBeFromConsul) ?? [];
  const revision = fromConsul.reduce((latest, each) => Math.max(latest, each.revision), 0);
  const key = fromConsul.length > 0 ? `${name} ${fromConsul.length} ${revision}` : null;
  const names = new Set(fromConsul.map(({ consul_name = name }) => consul_name));
  const entries = useResponse(key, () => readEntries(fromConsul)) ?? [];
  // Consul's API also lists native instances, which it shows under their native ids.
  const nativeIds = new Set(entries.length > 0 ? instances?.map(({ id }) => id) : []);
  return entries.filter(({ Service }) => names.has(Service.Service.toLowerCase()) && !nativeIds.has(Service.ID));
}
