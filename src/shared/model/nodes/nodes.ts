/**
 * A node is a machine with a host agent. It needs no record of its own: the agent registers itself as an instance of
 * `agentService`, and every instance that it registers has the node's name in its metadata. An external node has no
 * agent, and is stored in the same way (`external-nodes.ts`).
 */

import type { CheckResult } from '../checks/checks.ts';
import type { Instance } from '../machine.ts';
import type { InstanceRecord, Metadata, Status } from '../records.ts';

/** The service whose instances stand for the nodes. Consul's clients do not see it as a service. */
export const agentService = 'manifest-agent';

/** Whether the instances of the service with this name are nodes. Reports on services leave that service out. */
export function standsForNodes(service: string | undefined): boolean {
  return service === agentService;
}

/** The filter of a list or a watch that selects the instances which stand for the nodes. */
export const allNodes: { readonly services: readonly string[] } = { services: [agentService] };

/** The key of the metadata that has the name of the node, in every instance that a host agent has registered. */
export const nodeKey = 'manifest_node';

/** The key of the metadata that is `true` in an external node and in its services. */
export const externalKey = 'manifest_external';

export function isExternal({ metadata }: { readonly metadata: Metadata }): boolean {
  return metadata[externalKey] === true;
}

/** The id of the `ttl` check that the heartbeats of the agent keep passing, in each of its instances. */
export const agentCheckId = 'serfHealth';

/** The names that a node can have, and that rule in words. */
export const nodeNames = {
  pattern: /^[\w.-]{1,253}$/,
  rule: 'must have 1 to 253 letters, digits, "_", "." or "-"',
} as const;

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

/** Returns the name of the instance's node, or `undefined` if it is on none. */
export function nodeNameOf({ metadata }: { readonly metadata: Metadata }): string | undefined {
  const name = metadata[nodeKey];
  return typeof name === 'string' ? name : undefined;
}

/** Whether the instance stands for a node, and so is no service that a client could call. */
export function isNodeInstance(instance: { readonly name: string; readonly metadata: Metadata }): boolean {
  return instance.name === agentService && nodeNameOf(instance) !== undefined;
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

/**
 * Returns whether a result of the check `serfHealth` means that heartbeats are missing. The check is also critical, without
 * an output, for the moment between the registration of an instance in maintenance and its drain.
 */
export function isSilence({ status, output }: CheckResult): boolean {
  return status === 'critical' && output !== '';
}

/** Whether the record shows that the heartbeats of its agent are missing. */
export function hasSilentAgent({ checks }: Pick<InstanceRecord, 'checks'>): boolean {
  return checks?.some((check) => check.id === agentCheckId && isSilence(check)) ?? false;
}

/** Returns when the heartbeats of an instance's agent were missed, or `undefined` unless it has a silent agent. */
export function silentSince({ registration, checks: [ofAgent] = [] }: Instance): number | undefined {
  return registration.compat?.consul.hosted && ofAgent && isSilence(ofAgent) ? ofAgent.sinceMs : undefined;
}
