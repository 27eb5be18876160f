/** Finds the instances that stand for nodes, so that other code need not know how the catalog stores a node. */

import { keyOfExternalNode, keyOfNodeInstance } from '../../../shared/replicated/consul/compat.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { agentService, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { ReadonlyCatalog } from './catalog.ts';
import type { ListedService } from './listed-service.ts';

export function serviceOfNodes(catalog: ReadonlyCatalog): ListedService | undefined {
  return catalog.service(agentService);
}

/** Yields the name of each node with its own instance, in no order. */
export function* nodesIn(catalog: ReadonlyCatalog): Iterable<{ readonly node: string; readonly instance: Instance }> {
  for (const instance of serviceOfNodes(catalog)?.instances() ?? []) {
    const node = nodeNameOf(instance.registration);
    if (node !== undefined) yield { node, instance };
  }
}

/** Finds only the node of a host agent. */
export function nodeNamed(catalog: ReadonlyCatalog, name: string): Instance | undefined {
  return withKey(catalog, keyOfNodeInstance(name));
}

/** Finds the node of a host agent, or an external node. */
export function anyNodeNamed(catalog: ReadonlyCatalog, name: string): Instance | undefined {
  return nodeNamed(catalog, name) ?? withKey(catalog, keyOfExternalNode(name));
}

function withKey(catalog: ReadonlyCatalog, key: string): Instance | undefined {
  const [leaseId] = catalog.checked.withConsulKey(key);
  return leaseId === undefined ? undefined : catalog.byLease(leaseId);
}
