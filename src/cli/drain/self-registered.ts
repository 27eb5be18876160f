/** The drain of a node covers only what its agent has registered. */

import { isLoopback } from '../../shared/base/loopback.ts';
import { countOf, environmentOf, minimumOf } from '../../shared/replicated/drains/guard.ts';
import { minimumIn } from '../../shared/replicated/drains/min-up.ts';
import { workersOf } from '../../shared/replicated/drains/servers.ts';
import { endpointsOf } from '../../shared/replicated/endpoints.ts';
import { agentCheckId, isNodeInstance, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { recordOf } from './succession.ts';
import type { DrainClient, DrainRequest } from './target.ts';

/** @throws CommandError if work on the node would stop other instances of a service with a minimum, without any guard */
export async function refuseSelfRegistered(client: DrainClient, node: string, request: DrainRequest): Promise<void> {
  if (request.force) return;
  const records = await client.list();
  const own = records.find((each) => isNodeInstance(each) && nodeNameOf(each)?.toLowerCase() === node.toLowerCase());
  if (own && own.status !== 'up') await refuseUnheard(client, own, records, request);
  const labels = (own ? unguardedAt(own, records, request.min_up) : []).map(({ name, id }) => `${name}/${id}`);
  if (labels.length === 0) return;
  // A plain drain would end when the program deregisters, and the program would then return without a proof.
  const wrappers = labels.map((label) => `chora-manifest drain ${label} --wait 1h --`);
  throw new CommandError(
    `node ${node} also runs ${labels.join(', ')}, which its agent has not registered, so the drain of the node cannot keep their minimum`,
    exitCodes.tooFewInstances,
    `put "${wrappers.join(' ')}" before the command that does your work, so that each stays drained until it is up again. If a reboot ends that line, run it again with the command "true"`,
  );
}

/**
 * An instance that has expired since its node fell silent may only be cut off from the registry, and still serve its callers.
 * @throws CommandError if its service cannot spare such an instance
 */
async function refuseUnheard(
  client: DrainClient,
  node: InstanceRecord,
  listed: readonly InstanceRecord[],
  { min_up }: DrainRequest,
): Promise<void> {
  const { changes } = await client.history({ types: ['expired'], since: node.last_heartbeat, limit: 1_000 });
  const needed = unguardedAt(node, changes.map(recordOf), min_up).find((expired) => {
    const others = listed.filter(({ name }) => name === expired.name);
    if (others.some(({ id }) => id === expired.id)) return false;
    const count = countOf(expired, [expired, ...others], [expired.id], min_up);
    return count.counting_total < count.min_up;
  });
  if (!needed) return;
  throw new CommandError(
    `node ${nodeNameOf(node)} is silent, and may still run ${needed.name}/${needed.id}, which its service cannot spare`,
    exitCodes.tooFewInstances,
    'try again when the node reaches the registry, or add --force if you know that the machine is down',
  );
}

/**
 * Returns the instances with a minimum that go down with a node, but that its drain does not cover, because its agent has
 * not registered them. Every machine has the loopback address, so that address shows nothing.
 * @param node the instance that stands for the node
 * @param records all local instances
 * @param requested the `min_up` of the request
 */
function unguardedAt(node: InstanceRecord, records: readonly InstanceRecord[], requested = 0): InstanceRecord[] {
  const hosts = [node.metadata.node_address, nodeNameOf(node)].map((each) => String(each).toLowerCase());
  return records.filter((record) => {
    if (record.draining || record.checks?.[0]?.id === agentCheckId) return false;
    if (!endpointsOf(record.interfaces).some(({ host }) => hosts.includes(host) && !isLoopback(host))) return false;
    const ofService = records.filter(({ name }) => name === record.name);
    // The drain of one worker covers the others.
    if (workersOf(record, ofService).some((each) => !each.draining && each.id < record.id)) return false;
    return minimumIn(environmentOf(record), requested) > 0 || minimumOf(ofService, environmentOf(record)) > 0;
  });
}
