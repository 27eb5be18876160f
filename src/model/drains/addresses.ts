/** Recognises by their addresses the processes that a restart affects, whatever their ids are. */

import { isLoopback } from '../../base/loopback.ts';
import { endpointsOf, endpointText } from '../endpoints.ts';
import { agentCheckId, nodeNameOf } from '../nodes/nodes.ts';
import type { InstanceRecord } from '../records.ts';
import { environmentOf, minimumOf } from './guard.ts';

/** Returns `host:port` of an instance's main interface. A new id at the same address is the instance's successor. */
export function addressOf({
  interfaces,
  metadata,
}: Pick<InstanceRecord, 'interfaces' | 'metadata'>): string | undefined {
  const [main] = endpointsOf(interfaces, metadata);
  return main && endpointText(main);
}

/**
 * Returns the instances with a minimum that go down with a node, but that its drain does not cover, because its agent has
 * not registered them. Every machine has the loopback address, so that address shows nothing.
 * @param node the instance that stands for the node
 * @param records all local instances
 * @param requested the `min_up` of the request
 */
export function unguardedAt(node: InstanceRecord, records: readonly InstanceRecord[], requested = 0): InstanceRecord[] {
  const hosts = [node.metadata.node_address, nodeNameOf(node)].map((each) => String(each).toLowerCase());
  return records.filter((record) => {
    if (record.draining || record.checks?.[0]?.id === agentCheckId) return false;
    if (!endpointsOf(record.interfaces).some(({ host }) => hosts.includes(host) && !isLoopback(host))) return false;
    const ofService = records.filter(({ name }) => name === record.name);
    return requested > 0 || minimumOf(ofService, environmentOf(record)) > 0;
  });
}
