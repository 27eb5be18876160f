import { consulKey, keyOfExternalNode, keyOfNode, nodeOf } from '../../../shared/replicated/consul/compat.ts';
import type { Registration } from '../../../shared/replicated/records.ts';

/**
 * Returns the keys by which Consul's API finds an instance. Snapshots store them, so a change needs a feature level.
 * The instance of a source belongs to no agent of this cluster, so a client can register the same Consul id beside it.
 */
export function consulKeysOf({ compat, checks, source }: Registration): readonly string[] | undefined {
  if (!compat || source) return undefined;
  const { agent, id, others, checks: details } = compat.consul;
  // Each instance of a node has the checks of the node, so their ids name no instance.
  const ofChecks = checks?.flatMap((check, at) => (details[at]?.ofNode ? [] : consulKey(agent, 'check', check.id)));
  const ofNode = others.Node ? [keyOfNode(nodeOf(compat.consul).name)] : [];
  if (compat.consul.external && id === '') return [consulKey(agent), keyOfExternalNode(agent), ...ofNode];
  // A row keeps this array, and a spread would leave spare room in it.
  return [consulKey(agent), consulKey(agent, 'service', id)].concat(ofChecks ?? [], ofNode);
}
