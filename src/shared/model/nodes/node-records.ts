/** Converts between a node and the metadata that stores it. `replicated/nodes/nodes.ts` says what a node is. */

import { agentCheckId, agentService, isSilence, nodeKey, nodeNameOf } from '../../replicated/nodes/nodes.ts';
import type { InstanceRecord, Metadata, Status } from '../../replicated/records.ts';

/** The filter of a list or a watch that selects the instances which stand for the nodes. */
export const allNodes: { readonly services: readonly string[] } = { services: [agentService] };

/** The key of the metadata that is `true` in an external node and in its services. */
export const externalKey = 'manifest_external';

export function isExternal({ metadata }: { readonly metadata: Metadata }): boolean {
  return metadata[externalKey] === true;
}

/** Every instance of a node stores the node's meta, so it must be small. */
export const maxNodeMetaBytes = 8_192;

/** What a host agent says about its machine. */
export interface HostNode {
  /** The only identity of a node. Two names that differ only in letter case are the same node. */
  readonly name: string;
  readonly address: string;
  readonly meta: Readonly<Record<string, string>>;
  /** The release of the agent, as a semantic version. */
  readonly version: string;
}

export interface NodeRecord extends HostNode {
  /** A node is `unhealthy` if the heartbeats of its agent are missing, or if a check of the node is critical. */
  readonly status: Status;
  /** Whether the heartbeats of the agent are missing. */
  readonly isSilent: boolean;
  readonly maintenance: boolean;
  /** An external node has no agent, so its version is 0.0.0. */
  readonly external?: true;
}

/** Returns the metadata of a node's own instance, from which `nodeOfRecord` reads the node. */
export function metadataOfNode({ name, address, meta }: Omit<HostNode, 'version'>): Metadata {
  return { [nodeKey]: name, node_address: address, node_meta: meta };
}

/** Reads a node from the record of its own instance. Returns `null` for any other record. */
export function nodeOfRecord(
  record: Pick<InstanceRecord, 'name' | 'version' | 'metadata' | 'status' | 'checks' | 'maintenance'>,
): NodeRecord | null {
  const name = nodeNameOf(record);
  if (name === undefined || record.name !== agentService) return null;
  const { node_address: address, node_meta: meta } = record.metadata;
  // An update through Manifest's own API can put any JSON under these keys.
  const texts = Object.entries(typeof meta === 'object' ? (meta ?? {}) : {}).filter(([, v]) => typeof v === 'string');
  return {
    name,
    address: typeof address === 'string' ? address : '',
    meta: Object.fromEntries(texts),
    version: record.version,
    status: record.status,
    isSilent: hasSilentAgent(record),
    maintenance: record.maintenance === true,
    ...(isExternal(record) && { external: true }),
  };
}

/** Whether the record shows that the heartbeats of its agent are missing. */
export function hasSilentAgent({ checks }: Pick<InstanceRecord, 'checks'>): boolean {
  return checks?.some((check) => check.id === agentCheckId && isSilence(check)) ?? false;
}
