/** The drain of a node covers only what its agent has registered. */

import { isLoopback } from '../../shared/base/loopback.ts';
import { impliedMinimum } from '../../shared/model/drains/implied-minimum.ts';
import { countOf, environmentOf, minimumOf } from '../../shared/replicated/drains/guard.ts';
import { minimumIn } from '../../shared/replicated/drains/min-up.ts';
import { workersOf } from '../../shared/replicated/drains/servers.ts';
import { endpointsOf } from '../../shared/replicated/endpoints.ts';
import { agentCheckId, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { findLostPeers, findPeers } from './minimum.ts';
import { findNode, listServices, listServicesAt } from './node-reads.ts';
import { recordOf } from './succession.ts';
import type { DrainClient, DrainRequest, TargetContext } from './target.ts';

/**
 * @param restart is absent for a plain drain, which has no implied minimum
 * @throws CommandError if work on the node would stop other instances of a service with a minimum, without any guard
 */
export async function refuseSelfRegistered(
  client: DrainClient,
  node: string,
  request: DrainRequest,
  restart?: TargetContext,
): Promise<void> {
  if (request.force) return;
  const own = await findNode(client, node);
  if (!own) return;
  const records = await listServicesAt(client, hostsOf(own));
  const findUnguarded = async (among: readonly InstanceRecord[], listed: readonly InstanceRecord[] = []) => {
    const unguarded: InstanceRecord[] = [];
    for (const record of uncoveredAt(own, among)) {
      const instances = [...new Set([...among, ...listed])].filter(({ name }) => name === record.name);
      if (
        hasStatedMinimum(record, instances, request) ||
        (restart && (await hasPeerElsewhere(record, instances, own, restart)))
      )
        unguarded.push(record);
    }
    return unguarded;
  };
  if (own.status !== 'up') {
    const { changes } = await client.history({ types: ['expired'], since: own.last_heartbeat, limit: 1_000 });
    const expired = changes.map(recordOf);
    const names = expired.flatMap((each) => (isAt(own, each) ? each.name : []));
    const listed = await listServices(client, names);
    refuseUnheard(own, await findUnguarded(expired, listed), listed, request);
  }
  const labels = (await findUnguarded(records)).map(({ name, id }) => `${name}/${id}`);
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
function refuseUnheard(
  node: InstanceRecord,
  unheard: readonly InstanceRecord[],
  listed: readonly InstanceRecord[],
  request: DrainRequest,
): void {
  const needed = unheard.find((expired) => {
    const others = listed.filter(({ name }) => name === expired.name);
    if (others.some(({ id }) => id === expired.id)) return false;
    const count = countOf(expired, [expired, ...others], [expired.id], request.min_up);
    return count.counting_total < (count.min_up || impliedMinimum);
  });
  if (!needed) return;
  throw new CommandError(
    `node ${nodeNameOf(node)} is silent, and may still run ${needed.name}/${needed.id}, which its service cannot spare`,
    exitCodes.tooFewInstances,
    'try again when the node reaches the registry, or add --force if you know that the machine is down',
  );
}

/** Every machine has the loopback address, so that address shows nothing. */
function hostsOf(node: InstanceRecord): readonly string[] {
  const hosts = [node.metadata.node_address, nodeNameOf(node)].map((each) => String(each).toLowerCase());
  return hosts.filter((host) => host !== '' && !isLoopback(host));
}

function isAt(node: InstanceRecord, { interfaces }: InstanceRecord): boolean {
  const hosts = hostsOf(node);
  return endpointsOf(interfaces).some(({ host }) => hosts.includes(host));
}

/**
 * Returns the instances that go down with a node, but that its drain does not cover, because its agent has not registered
 * them.
 * @param node the instance that stands for the node
 */
function uncoveredAt(node: InstanceRecord, records: readonly InstanceRecord[]): InstanceRecord[] {
  return records.filter((record) => {
    if (record.draining || record.checks?.[0]?.id === agentCheckId || !isAt(node, record)) return false;
    const ofService = records.filter(({ name }) => name === record.name);
    // The drain of one worker covers the others.
    return !workersOf(record, ofService).some((each) => !each.draining && each.id < record.id);
  });
}

function hasStatedMinimum(
  record: InstanceRecord,
  instances: readonly InstanceRecord[],
  { min_up = 0 }: DrainRequest,
): boolean {
  return minimumIn(environmentOf(record), min_up) > 0 || minimumOf(instances, environmentOf(record)) > 0;
}

async function hasPeerElsewhere(
  record: InstanceRecord,
  instances: readonly InstanceRecord[],
  node: InstanceRecord,
  context: TargetContext,
): Promise<boolean> {
  const seen = { record, instances, ids: instances.filter((each) => isAt(node, each)).map(({ id }) => id) };
  return [...findPeers(seen), ...(await findLostPeers(seen, context))].some((each) => !isAt(node, each));
}
