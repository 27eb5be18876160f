import { RegistryError } from '../errors.ts';
import { checkJson } from '../validation/json-values.ts';
import { type CheckDefinition, checkIn, lineIn, type ServiceDefinition, serviceIn } from './definitions.ts';
import { Fields, invalid } from './fields.ts';
import * as known from './known-fields.ts';
import type { ShownNode } from './shown-service.ts';

/** This file parses the bodies of `catalog/register` and `catalog/deregister`, which name a node in place of an agent. */

interface OfNode {
  /** The node's name in lower case, because Consul ignores the case. Ids are unique within it, as within an agent. */
  readonly agent: string;
  /** The datacenter is empty if the request names none. */
  readonly datacenter: string;
}

export type CatalogRegistration = OfNode &
  ({ readonly service: ServiceDefinition } | { readonly serviceId: string; readonly definition: CheckDefinition });

/** An empty id is not set. Without both ids, the request removes all services of the node. */
export interface CatalogRemoval extends OfNode {
  readonly serviceId: string;
  readonly checkId: string;
}

/** These keys only ask consul-esm to run the checks of a node. Members do that anyway, so the keys can be dropped. */
const ignoredNodeMeta = ['external-node', 'external-probe'];

/** @throws RegistryError `validation_error`, or `not_found` for a feature of Consul that Manifest does not have */
export function parseCatalogRegistration(body: unknown): CatalogRegistration {
  checkJson(body);
  const fields = new Fields(body, known.catalogRegistrationFields);
  const ofNode = nodeIn(fields);
  if (Object.keys(fields.textMap('NodeMeta')).some((key) => !ignoredNodeMeta.includes(key))) {
    throw unsupported('Manifest has no meta of nodes. Move the entries of NodeMeta to Service.Meta.');
  }
  const checks = [
    ...(fields.has('Check') ? [fields.object('Check', known.catalogCheckFields)] : []),
    ...fields.objects('Checks', known.catalogCheckFields),
  ].map((check) => catalogCheckIn(check, ofNode.agent));
  if (!fields.has('Service')) {
    const [check] = checks;
    if (!check) throw unsupported('Manifest has no nodes without services. Set Service.');
    if (checks.length > 1) throw invalid('A request without Service can have only one check. Send each on its own.');
    return { ...ofNode, ...check };
  }
  const own = fields.object('Service', known.serviceFields);
  const address = lineIn(fields, 'Address') || (fields.flag('SkipNodeUpdate') ? lineIn(own, 'Address') : '');
  if (address === '') throw invalid('Must provide address. Set Address, or SkipNodeUpdate and Service.Address.');
  if (own.has('Check') || own.has('Checks')) throw invalid('Invalid Service: put Check and Checks beside Service.');
  const service = serviceIn(own, 'Service', ofNode.agent, address);
  if (checks.some(({ serviceId }) => serviceId !== service.id)) {
    throw invalid(`Invalid check: ServiceID must be ${JSON.stringify(service.id)}, the ID of the request's service.`);
  }
  const Node: ShownNode = { name: fields.text('Node'), address };
  const definitions = checks.map(({ definition }) => definition);
  return { ...ofNode, service: { ...service, others: { ...service.others, Node }, checks: definitions } };
}

/** @throws RegistryError `validation_error` */
export function parseCatalogRemoval(body: unknown): CatalogRemoval {
  checkJson(body);
  const fields = new Fields(body, known.catalogRemovalFields);
  return { ...nodeIn(fields), serviceId: fields.text('ServiceID'), checkId: fields.text('CheckID') };
}

function nodeIn(fields: Fields): OfNode {
  const name = fields.text('Node');
  if (name === '') throw invalid('Must provide node. Set Node.');
  // A space would make the keys of `consulKey` ambiguous.
  if (!/^[\w.:[\]-]{1,253}$/.test(name)) {
    throw invalid('Invalid Node. Use a host name or an address of at most 253 characters.');
  }
  return { agent: name.toLowerCase(), datacenter: fields.text('Datacenter') };
}

function catalogCheckIn(fields: Fields, agent: string): { serviceId: string; definition: CheckDefinition } {
  const [name, serviceId, node] = [lineIn(fields, 'Name'), fields.text('ServiceID'), fields.text('Node')];
  const id = lineIn(fields, 'CheckID') || name;
  if (id === '') throw invalid('Missing check name. Set CheckID or Name.');
  if (serviceId === '') throw unsupported('Manifest has no checks of nodes. Set the ServiceID of each check.');
  if (node !== '' && node.toLowerCase() !== agent) throw invalid("Invalid check: Node must be the request's Node.");
  const probe = fields.object('Definition', known.catalogProbeFields);
  if (!['HTTP', 'TCP', 'GRPC', 'TTL'].some((kind) => probe.has(kind))) {
    throw invalid(
      'Invalid check: Manifest keeps no status that nothing checks. Set Definition with Interval and one of HTTP, TCP and GRPC, or omit the check.',
    );
  }
  return { serviceId, definition: checkIn(probe, id, name, fields) };
}

function unsupported(message: string): RegistryError {
  return new RegistryError('not_found', message);
}
