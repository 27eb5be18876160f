import type { HealthEntry } from '../../shared/consul/imported.ts';
import type { ConsulReads } from './consul-reads.ts';

/** What a sync knows of one service of Consul. */
export interface KnownService {
  readonly shown: readonly HealthEntry[];
  /** The last known state of the instances that the token can no longer see. */
  readonly hidden: readonly HealthEntry[];
}

export const noInstances: KnownService = { shown: [], hidden: [] };

const keyOf = ({ Node, Service }: HealthEntry): string => JSON.stringify([Node.Node, Service.ID]);

/**
 * Reads a service. If Consul has filtered the response, a missing instance counts as hidden unless its node shows that it
 * is gone. A token that never sees all nodes thus still notices deregistrations.
 * @param earlier returns what was known before
 */
export async function readService(
  name: string,
  reads: ConsulReads,
  earlier: () => Promise<KnownService | undefined>,
): Promise<KnownService> {
  const { value: shown, isFiltered } = await reads.instancesOf(name);
  if (!isFiltered) return { shown, hidden: [] };
  const before = (await earlier()) ?? noInstances;
  const present = new Set(shown.map(keyOf));
  const missing = [...before.shown, ...before.hidden].filter((entry) => !present.has(keyOf(entry)));
  const hidden: HealthEntry[] = [];
  for (const [node, entries] of Map.groupBy(missing, ({ Node }) => Node.Node)) {
    const { value: ids, isFiltered } = await reads.serviceIdsOn(node);
    // The token sees an instance if it may read both its node and its service.
    const wouldSee = !isFiltered || (ids !== null && shown.length > 0);
    hidden.push(...entries.filter(({ Service }) => !wouldSee || ids?.includes(Service.ID)));
  }
  return { shown, hidden };
}
