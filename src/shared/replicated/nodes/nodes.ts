/**
 * A node is a machine with a host agent. It needs no record of its own: the agent registers itself as an instance of
 * `agentService`, and every instance that it registers has the node's name in its metadata. An external node has no
 * agent, and is stored in the same way (`external-nodes.ts`).
 */

import type { CheckResult } from '../checks/checks.ts';
import type { Instance } from '../machine.ts';
import type { Metadata } from '../records.ts';

/** The service whose instances stand for the nodes. Consul's clients do not see it as a service. */
export const agentService = 'manifest-agent';

/** Whether the instances of the service with this name are nodes. Reports on services leave that service out. */
export function standsForNodes(service: string | undefined): boolean {
  return service === agentService;
}

/** The key of the metadata that has the name of the node, in every instance that a host agent has registered. */
export const nodeKey = 'manifest_node';

/** The key of the metadata in which the sync with Kubernetes names the node of a pod. */
export const podNodeKey = 'kubernetes_node';

/** The id of the `ttl` check that the heartbeats of the agent keep passing, in each of its instances. */
export const agentCheckId = 'serfHealth';

/** The names that a node can have, and that rule in words. */
export const nodeNames = {
  pattern: /^[\w.-]{1,253}$/,
  rule: 'must have 1 to 253 letters, digits, "_", "." or "-"',
} as const;

/** Returns the name of the instance's node, or `undefined` if it is on none. */
export function nodeNameOf({ metadata }: { readonly metadata: Metadata }): string | undefined {
  const name = metadata[nodeKey];
  return typeof name === 'string' ? name : undefined;
}

/** Whether the instance stands for a node, and so is no service that a client could call. */
export function isNodeInstance(instance: { readonly name: string; readonly metadata: Metadata }): boolean {
  return instance.name === agentService && nodeNameOf(instance) !== undefined;
}

/**
 * Returns whether a result of the check `serfHealth` means that heartbeats are missing. The check is also critical, without
 * an output, for the moment between the registration of an instance in maintenance and its drain.
 */
export function isSilence({ status, output }: CheckResult): boolean {
  return status === 'critical' && output !== '';
}

/** Returns when the heartbeats of an instance's agent were missed, or `undefined` unless it has a silent agent. */
export function silentSince({ registration, checks: [ofAgent] = [] }: Instance): number | undefined {
  return registration.compat?.consul.hosted && ofAgent && isSilence(ofAgent) ? ofAgent.sinceMs : undefined;
}
