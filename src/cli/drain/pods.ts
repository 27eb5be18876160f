/** Kubernetes decides whether a pod gets traffic, so the drain of a node leaves its pods in use until the machine stops. */

import { shellWord } from '../../shared/base/text/shell-word.ts';
import { environmentOf, isGuarded, shortfallOf } from '../../shared/replicated/drains/guard.ts';
import { defaultDueMs } from '../../shared/replicated/drains/runs.ts';
import { agentService, nodeNameOf, podNodeKey } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { HeldBack } from './held-back.ts';
import { judgeMinimum } from './minimum.ts';
import { listNodes, listServices } from './node-reads.ts';
import { readDrainChanges, readRecentRemovals } from './service-report.ts';
import { recordOf } from './succession.ts';
import type { TargetContext } from './target.ts';

/** The watch of a service does not report that the drain of another node has ended, so a waiting run asks this often. */
const retrySeconds = 5;

/** Kubernetes writes the names of its nodes in lower case. */
const machineOf = (record: InstanceRecord): string =>
  String(record.metadata[podNodeKey] ?? nodeNameOf(record) ?? '').toLowerCase();

/**
 * Keeps the implied minimum of the pods on a node that is about to restart. `--min-up` is meant for the services of the
 * host agent, and does not apply. The registry's guard does not know of the pods, so two runs can pass this test together
 * before their drains, and each must repeat it afterwards.
 * @throws HeldBack if a service cannot spare its pods on the node. The pods on other drained nodes do not count.
 */
export async function guardPods(node: string, restart: TargetContext): Promise<void> {
  const { client, request, stopped: signal } = restart;
  if (request.force) return;
  const machine = node.toLowerCase();
  const here = await client.list({ metadata: { [podNodeKey]: machine } }, { signal });
  const pods = here.filter((each) => each.source !== undefined && each.datacenter === undefined && isGuarded(each));
  if (pods.length === 0) return;
  const drained = new Set((await listNodes(client, { signal })).filter(({ draining }) => draining).map(machineOf));
  drained.delete(machine);
  const names = pods.map(({ name }) => name);
  const listed = await listServices(client, names);
  for (const record of new Map(pods.map((each) => [`${each.name} ${environmentOf(each)}`, each])).values()) {
    const stopped = await findStoppedPods(record.name, drained, restart);
    const instances = [...listed, ...stopped.filter((each) => !listed.some(({ id }) => id === each.id))]
      .filter((each) => each.name === record.name && environmentOf(each) === environmentOf(record))
      .map((each) => (drained.has(machineOf(each)) ? { ...each, draining: true as const } : each));
    const ids = instances.filter((each) => machineOf(each) === machine).map(({ id }) => id);
    const seen = await judgeMinimum({ record, instances, ids }, { ...restart, request: {} });
    const shortfall = shortfallOf(seen.instances, ids, seen.minUp);
    if (shortfall) throw new HeldBack({ ...shortfall, retry_in: retrySeconds }, describeSteps(node, record));
  }
}

/**
 * Returns the pods that have left a drained node since its drain. They are no longer listed, but their service has not
 * become smaller. A pod that was evicted before the drain is left to Kubernetes.
 */
async function findStoppedPods(
  service: string,
  drained: ReadonlySet<string>,
  restart: TargetContext,
): Promise<readonly InstanceRecord[]> {
  if (drained.size === 0) return [];
  const removals = (await readRecentRemovals(service, restart)).filter((each) =>
    drained.has(machineOf(recordOf(each))),
  );
  if (removals.length === 0) return [];
  const drains = await readDrainChanges(agentService, defaultDueMs, restart);
  const drainOf = (machine: string): number =>
    drains.find((each) => machineOf(recordOf(each)) === machine)?.revision ?? 0;
  return removals.filter((each) => each.revision > drainOf(machineOf(recordOf(each)))).map(recordOf);
}

/** @param pod a pod on the node. It is `unknown` while its sync is silent, and a move of the pod would then go unnoticed. */
function describeSteps(node: string, { status, source }: InstanceRecord): string {
  if (status === 'unknown')
    return `The source ${source} has not confirmed the pods of this service. Check that its sync runs, or add --force.`;
  return `Its pods on ${node} stop with the machine. Wait until another pod is ready, move them with "kubectl drain ${shellWord(node.toLowerCase())}", or add --force.`;
}
