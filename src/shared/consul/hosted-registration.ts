/** Converts what a host agent sends into the registration that the members store. */

import type { HostedRegistration } from '../model/consul/compat-service.ts';
import { type HostedInstance, paceOf } from '../model/nodes/hosted.ts';
import { type HostNode, metadataOfNode } from '../model/nodes/node-records.ts';
import { nodeCriticalSeconds, nodeHeartbeatSeconds, nodeRemovalSeconds } from '../model/nodes/node-times.ts';
import { type RefusedService, refusedKey } from '../model/nodes/refused-services.ts';
import { completeChecks } from '../replicated/checks/check-schemas.ts';
import type { ConsulCheck } from '../replicated/consul/compat.ts';
import { standardEnvironmentIn } from '../replicated/consul/meta.ts';
import { nodeInstanceKey } from '../replicated/consul/node-instance-key.ts';
import { RegistryError } from '../replicated/errors.ts';
import type { Instance } from '../replicated/machine.ts';
import { checkTargetsKey } from '../replicated/nodes/hosted-checks.ts';
import { agentCheckId, agentService, nodeKey } from '../replicated/nodes/nodes.ts';
import type { Registration, Ttl } from '../replicated/records.ts';
import { sortedJson } from '../replicated/validation/json-values.ts';
import { type ConsulDefinition, parseService } from './definitions.ts';
import { toRegistration } from './mapping.ts';

/** These times do not follow the cluster's options, because the agents rely on them to stop the holders of locks. */
const ttl: Ttl = {
  heartbeat_interval: nodeHeartbeatSeconds,
  unhealthy_after: nodeCriticalSeconds,
  remove_after: nodeRemovalSeconds,
};

/** @throws RegistryError as `parseService` */
export function toHostedRegistration(hosted: HostedInstance): HostedRegistration {
  const { node, checks, maintenance } = hosted;
  const { body, compat } = hosted.service
    ? ofService(hosted, hosted.service)
    : registrationOfNode(node, { others: {}, checks: [] }, hosted.refused);
  const reported = checks.map((check) => ({
    id: check.id,
    type: 'reported' as const,
    ...paceOf(check),
    remove_after: check.of_node ? undefined : check.remove_after,
  }));
  const ofAgent = { id: agentCheckId, type: 'ttl', remove_after: nodeRemovalSeconds } as const;
  // The drain is a second write, and a new instance of a service must get no traffic before it.
  const status = hosted.service && typeof maintenance === 'string' ? 'critical' : 'passing';
  const details: ConsulCheck[] = [
    { name: 'Serf Health Status', notes: '', status, ofNode: true },
    ...checks.map(({ name, notes, status, kind, of_node }) => ({ name, notes, status, kind, ofNode: of_node })),
  ];
  const others = { ...compat.consul.others, Node: { name: node.name, address: node.address } };
  const claim = hosted.claim ? { claim: hosted.claim.id } : {};
  return {
    body,
    own: {
      ttl,
      checks: completeChecks([ofAgent, ...reported], {}, ttl),
      compat: { consul: { ...compat.consul, others, checks: details, hosted: { meta: node.meta, ...claim } } },
    },
  };
}

export type RegistrationParts = ReturnType<typeof toRegistration>;

function ofService({ node, checks, check_targets }: HostedInstance, sent: unknown): RegistrationParts {
  const service = parseService(sent, node.name, node.address);
  if (service.checks.length > 0) throw invalidService('must have no checks. Send them with their results in checks');
  // The kinds and schemes of the checks decide whether the interface is REST, gRPC or TCP.
  const hints = checks.flatMap(({ id, name, notes, status, kind, of_node, is_https }): ConsulDefinition['checks'] => {
    if (of_node || (kind !== 'http' && kind !== 'grpc')) return [];
    return [{ name, notes, status, check: { id, type: kind, ...(is_https && { target: 'https:' }) } }];
  });
  const { body, compat } = toRegistration({ ...service, checks: hints });
  if (body.name === agentService) throw invalidService(`cannot be named "${agentService}", which stands for the nodes`);
  const metadata = {
    ...body.metadata,
    [nodeKey]: node.name,
    ...(check_targets && { [checkTargetsKey]: check_targets }),
  };
  return { body: { ...body, checks: undefined, metadata }, compat };
}

/** No service has an empty id, so `consulKey` finds the node's own instance under that id. */
export function registrationOfNode(
  node: HostNode,
  own: Pick<ConsulDefinition, 'others' | 'checks' | 'external'>,
  refused: readonly RefusedService[] = [],
): RegistrationParts {
  const agent = node.name.toLowerCase();
  const weights = { passing: 1, warning: 1 };
  const service = { agent, id: '', name: agentService, address: node.address, port: 0, tags: [], meta: {}, weights };
  const { body, compat } = toRegistration({ ...service, ...own });
  const environment = standardEnvironmentIn(node.meta);
  const { id } = nodeInstanceKey(agent);
  const metadata = {
    ...body.metadata,
    ...metadataOfNode(node),
    ...(refused.length > 0 && { [refusedKey]: refused.map((each) => ({ ...each })) }),
    ...(environment && { environment }),
  };
  return { body: { ...body, id, version: node.version, metadata }, compat };
}

function invalidService(problem: string): RegistryError {
  return new RegistryError('validation_error', `service ${problem}.`, { field: 'service' });
}

/** Whether the listed instance has this registration. The first statuses of the checks do not count. */
export function isRegisteredAs({ registration }: Instance, { body, own }: HostedRegistration): boolean {
  const textOf = (
    { version, interfaces, metadata }: Pick<HostedRegistration['body'], 'version' | 'interfaces' | 'metadata'>,
    { checks, compat }: Pick<Registration, 'checks' | 'compat'>,
  ) =>
    sortedJson([
      version,
      interfaces,
      metadata,
      checks,
      { ...compat?.consul, checks: compat?.consul.checks.map(withoutStatus) },
    ]);
  return textOf(registration, registration) === textOf(body, own);
}

function withoutStatus({ status: _status, ...details }: ConsulCheck): Omit<ConsulCheck, 'status'> {
  return details;
}
