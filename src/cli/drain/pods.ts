/** Kubernetes decides whether a pod gets traffic, so the drain of a node leaves its pods in use until the machine stops. */

import { shellWord } from '../../shared/base/text/shell-word.ts';
import { environmentOf, isGuarded, shortfallOf } from '../../shared/replicated/drains/guard.ts';
import { nodeNameOf, podNodeKey } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { HeldBack } from './held-back.ts';
import { judgeMinimum } from './minimum.ts';
import { listNodes, listServices } from './node-reads.ts';
import { readRecentRemovals } from './service-report.ts';
import { recordOf } from './succession.ts';
import type { DrainClient, DrainRequest, TargetContext } from './target.ts';

/** The watch of a service does not report that the drain of another node has ended, so a waiting run asks this often. */
const retrySeconds = 5;

/** Kubernetes writes the names of its nodes in lower case. */
const machineOf = (record: InstanceRecord): string =>
  String(record.metadata[podNodeKey] ?? nodeNameOf(record) ?? '').toLowerCase();

/**
 * The registry's guard does not know of these pods. Two runs can pass this test together before their drains, so each must
 * repeat it afterwards.
 * @param restart is absent for a plain drain, which has no implied minimum
 * @throws HeldBack if a service cannot spare its pods on the node. The pods on other drained nodes do not count.
 */
export async function guardPods(
  client: DrainClient,
  node: string,
  request: DrainRequest,
  restart?: TargetContext,
): Promise<void> {
  if (request.force) return;
  const [machine, options] = [node.toLowerCase(), { signal: restart?.stopped }];
  const here = await client.list({ metadata: { [podNodeKey]: machine } }, options);
  const pods = here.filter((each) => each.source !== undefined && each.datacenter === undefined && isGuarded(each));
  if (pods.length === 0) return;
  const drained = new Set((await listNodes(client, options)).filter(({ draining }) => draining).map(machineOf));
  drained.delete(machine);
  const names = pods.map(({ name }) => name);
  const listed = await listServices(client, names);
  for (const record of new Map(pods.map((each) => [`${each.name} ${environmentOf(each)}`, each])).values()) {
    // A pod that has stopped with a drained node is no longer listed, but its service has not become smaller.
    const removals = restart && drained.size > 0 ? await readRecentRemovals(record.name, restart) : [];
    const stopped = removals
      .map(recordOf)
      .filter((each) => drained.has(machineOf(each)) && !listed.some(({ id }) => id === each.id));
    const instances = [...listed, ...stopped]
      .filter((each) => each.name === record.name && environmentOf(each) === environmentOf(record))
      .map((each) => (drained.has(machineOf(each)) ? { ...each, draining: true as const } : each));
    const ids = instances.filter((each) => machineOf(each) === machine).map(({ id }) => id);
    const seen = restart && (await judgeMinimum({ record, instances, ids }, restart));
    const shortfall = shortfallOf(seen?.instances ?? instances, ids, seen?.minUp ?? request.min_up);
    if (!shortfall) continue;
    throw new HeldBack(
      { ...shortfall, retry_in: retrySeconds },
      `Its pods on ${node} stop with the machine, so move them first with "kubectl drain ${shellWord(machine)}".`,
    );
  }
}
