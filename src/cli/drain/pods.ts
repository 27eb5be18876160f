/** Kubernetes decides whether a pod gets traffic, so the drain of a node leaves its pods in use until the machine stops. */

import { shellWord } from '../../shared/base/text/shell-word.ts';
import { environmentOf, isGuarded, shortfallOf } from '../../shared/replicated/drains/guard.ts';
import { nodeNameOf, podNodeKey } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { lookSeconds } from './caller-guard.ts';
import { DrainedNodes } from './drained-nodes.ts';
import { HeldBack } from './held-back.ts';
import { judgeMinimum } from './minimum.ts';
import { listServices } from './node-reads.ts';
import { readRecentRemovals } from './service-report.ts';
import type { TargetContext } from './target.ts';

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
  const drained = await DrainedNodes.besides(node, (other, each) => machineOf(other) === machineOf(each), restart);
  const names = pods.map(({ name }) => name);
  const listed = await listServices(client, names);
  for (const record of new Map(pods.map((each) => [`${each.name} ${environmentOf(each)}`, each])).values()) {
    const ofService = listed.filter(({ name }) => name === record.name);
    const all = await drained.applyTo(ofService, await readRecentRemovals(record.name, restart), false);
    const instances = all.filter((each) => environmentOf(each) === environmentOf(record));
    const ids = instances.filter((each) => machineOf(each) === machine).map(({ id }) => id);
    const seen = await judgeMinimum({ record, instances, ids }, { ...restart, request: {} });
    const shortfall = shortfallOf(seen.instances, ids, seen.minUp);
    if (shortfall) throw new HeldBack({ ...shortfall, retry_in: lookSeconds }, describeSteps(node, record));
  }
}

/** @param pod a pod on the node. It is `unknown` while its sync is silent, and a move of the pod would then go unnoticed. */
function describeSteps(node: string, { status, source }: InstanceRecord): string {
  if (status === 'unknown')
    return `The source ${source} has not confirmed the pods of this service. Check that its sync runs, or add --force.`;
  return `Its pods on ${node} stop with the machine. Wait until another pod is ready, move them with "kubectl drain ${shellWord(node.toLowerCase())}", or add --force.`;
}
