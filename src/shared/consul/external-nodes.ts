/**
 * An external node comes from `catalog/register`, and has no agent. It is stored like the node of a host agent: one instance
 * stands for the node, and each of its services has a copy of the node's address, meta and checks.
 */

import { nativeName } from '../model/consul/native-names.ts';
import { maxChecks } from '../replicated/checks/checks.ts';
import { type NodeDetails, nodeDetailsOf, nodeOf, type ShownNode } from '../replicated/consul/compat.ts';
import type { Instance } from '../replicated/machine.ts';
import { agentService, standsForNodes } from '../replicated/nodes/nodes.ts';
import { sortedJson } from '../replicated/validation/json-values.ts';
import type { CheckDefinition, ConsulDefinition } from './definitions.ts';
import { invalid } from './fields.ts';
import { type RegistrationParts, registrationOfNode } from './hosted-registration.ts';
import { toDefinition } from './mapping.ts';

export interface ExternalNode extends ShownNode {
  readonly meta: Readonly<Record<string, string>>;
  readonly checks: readonly CheckDefinition[];
  readonly details?: NodeDetails | undefined;
}

/**
 * Reads the node from its own instance, or the copy from one of its services. Each check has its current status as its
 * first status, so that a new service of a failed node gets no traffic.
 */
export function externalNodeOf({ registration, checks: states }: Instance): ExternalNode | undefined {
  const service = toDefinition(registration);
  if (!service?.external) return undefined;
  const checks = service.checks.flatMap((each, at) => {
    const status = states?.[at]?.status ?? 'unknown';
    return each.ofNode ? { ...each, status: status === 'unknown' ? each.status : status } : [];
  });
  return { ...nodeOf(service), meta: service.external.meta, checks, details: nodeDetailsOf(service) };
}

/** The statuses of the checks do not count. */
export function isSameNode(one: ExternalNode | undefined, other: ExternalNode | undefined): boolean {
  const textOf = (node: ExternalNode | undefined): string | undefined =>
    node && sortedJson({ ...node, checks: node.checks.map(({ status: _status, ...check }) => check) });
  return textOf(one) === textOf(other);
}

/** The instance has the id that a host agent would use, so an agent with the node's name replaces it. */
export function toNodeRegistration(node: ExternalNode): RegistrationParts {
  return registrationOfNode({ ...node, version: '0.0.0' }, copyOf(node));
}

/** Gives a service the current copy of its node. @throws RegistryError `validation_error` */
export function atNode(service: ConsulDefinition, node: ExternalNode): ConsulDefinition {
  if (standsForNodes(nativeName(service.name)))
    throw invalid(`Invalid Service: "${agentService}" stands for the nodes. Choose another name.`);
  const own = service.checks.filter(({ ofNode }) => !ofNode);
  const owners = `the service ${JSON.stringify(service.id)} and its node`;
  const shared = own.find(({ check }) => node.checks.some((each) => each.check.id === check.id));
  if (shared)
    throw invalid(`Invalid check: ${owners} both use ${JSON.stringify(shared.check.id)}. Choose another CheckID.`);
  if (own.length + node.checks.length > maxChecks)
    throw invalid(`Invalid check: ${owners} can have at most ${maxChecks} checks together. Remove some.`);
  const { external, checks } = copyOf(node);
  const hasNodeAddress = followsNode(service);
  return {
    ...service,
    address: hasNodeAddress ? node.address : service.address,
    others: othersAt(node, service.others),
    external: { ...external, ...(hasNodeAddress && { hasNodeAddress }) },
    checks: [...own, ...checks],
  };
}

/** A service that was stored before its node does not say whether it has named an address, so equal addresses decide. */
function followsNode(service: ConsulDefinition): boolean {
  if (service.external) return service.external.hasNodeAddress === true;
  return service.others.Node !== undefined && service.address === nodeOf(service).address;
}

type NodeCopy = Pick<ConsulDefinition, 'others' | 'checks'> & { readonly external: Pick<ExternalNode, 'meta'> };

/** Replaces what the further fields of a service say about its node. */
export function othersAt(
  { name, address, details }: ExternalNode,
  { NodeDetails: _old, ...others }: ConsulDefinition['others'],
): ConsulDefinition['others'] {
  return { ...others, Node: { name, address }, ...(details && { NodeDetails: details }) };
}

function copyOf(node: ExternalNode): NodeCopy {
  return { others: othersAt(node, {}), external: { meta: node.meta }, checks: node.checks };
}
