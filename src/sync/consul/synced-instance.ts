import { type CheckDefinition, parseService } from '../../shared/consul/definitions.ts';
import { type HealthEntry, probeOf, registrationOf, type ShownCheck } from '../../shared/consul/imported.ts';
import { toRegistration } from '../../shared/consul/mapping.ts';
import { nativeName } from '../../shared/model/consul/native-names.ts';
import { hashOf } from '../../shared/replicated/consul/node-instance-key.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { defaultWeight, maxWeight } from '../../shared/replicated/maintenance.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import type { SourceInstance } from '../../shared/replicated/sources/sources.ts';
import { idWithHash } from '../ids.ts';

/** Returns the id of an instance of Consul in a source. Consul's ids are unique only within a node. */
export function syncedId({ Node, Service }: HealthEntry, source: string): string {
  return idWithHash(`${source}-${Service.ID.replace(/[^a-zA-Z0-9-]/g, '-')}`, hashOf(`${Node.Node} ${Service.ID}`));
}

/** Converts an instance of Consul, or returns the reason why Manifest cannot have it. */
export function syncedInstance(entry: HealthEntry, source: string): SourceInstance | { readonly skipped: string } {
  const { Node, Service } = entry;
  if (Service.Kind !== '') return { skipped: 'It is part of the service mesh, which Manifest does not have.' };
  if (nativeName(Service.Service) === membersService) {
    return { skipped: 'Its name is reserved for the members of Manifest.' };
  }
  try {
    return converted(entry, source);
  } catch (error) {
    if (error instanceof RegistryError) return { skipped: `${error.message} Correct it on the node ${Node.Node}.` };
    throw error;
  }
}

function converted(entry: HealthEntry, source: string): SourceInstance {
  const { Node, Checks } = entry;
  const definition = parseService(registrationOf(entry, []), Node.Node, Node.Address);
  const { body } = toRegistration({ ...definition, checks: Checks.flatMap((check) => protocolHint(check, entry)) });
  const { agent: _agent, checks: _checks, ...service } = definition;
  const statuses = Checks.filter((check) => !isMaintenance(check)).map(({ Status }) => Status);
  const isUp = statuses.every((status) => status === 'passing' || status === 'warning');
  const share = statuses.includes('warning') ? service.weights.warning : service.weights.passing;
  return {
    name: body.name,
    id: syncedId(entry, source),
    version: body.version,
    interfaces: body.interfaces,
    metadata: body.metadata,
    status: isUp ? 'up' : 'unhealthy',
    draining: Checks.some(isMaintenance),
    ...(Checks.some(isMaintenance) && { maintenance: true }),
    ...(isUp && statuses.includes('warning') && { warning: true }),
    weight: Math.max(1, Math.min(share * defaultWeight, maxWeight)),
    consul: { ...service, others: { ...service.others, Node: { name: Node.Node, address: Node.Address } } },
  };
}

function isMaintenance({ CheckID }: ShownCheck): boolean {
  return CheckID === '_node_maintenance' || CheckID.startsWith('_service_maintenance:');
}

/** The checks are not copied, but an HTTP or gRPC check of the service decides the type of its interface. */
function protocolHint(shown: ShownCheck, { Node }: HealthEntry): readonly CheckDefinition[] {
  const { CheckID: id, ServiceID, Type: type } = shown;
  if (ServiceID === '' || (type !== 'http' && type !== 'grpc')) return [];
  const target = String(probeOf(shown, Node.Address)?.HTTP ?? '');
  return [{ check: { id, type, target }, name: '', notes: '', status: 'passing' }];
}
