import { maxNodeMetaBytes } from '../model/nodes/node-records.ts';
import type { NodeDetails } from '../replicated/consul/compat.ts';
import { agentCheckId } from '../replicated/nodes/nodes.ts';
import { hasSecret } from '../replicated/secrets.ts';
import {
  type CheckDefinition,
  type ConsulDefinition,
  fieldsOfBody,
  lineIn,
  parseCheckDefinition,
  parseMeta,
  parseServiceDefinition,
  probeFields,
  refuseUnspecifiedAddress,
} from './definitions.ts';
import type { ExternalNode } from './external-nodes.ts';
import { type Fields, invalid } from './fields.ts';
import { durationText } from './go-duration.ts';
import * as known from './known-fields.ts';

/** This file parses the bodies of `catalog/register` and `catalog/deregister`, which name a node in place of an agent. */

interface OfNode {
  /** The node's name in lower case, because Consul ignores the case. Ids are unique within it, as within an agent. */
  readonly agent: string;
  /** The datacenter is empty if the request names none. */
  readonly datacenter: string;
}

export interface CatalogRegistration extends OfNode {
  /** The addresses of the node and of the service are empty if the request names none. */
  readonly node: ExternalNode;
  /** Whether an existing node keeps its address and its meta. */
  readonly keepsNode: boolean;
  readonly service?: ConsulDefinition | undefined;
  /** A request without a service can add a check to an existing one. */
  readonly check?: CatalogCheck | undefined;
}

interface CatalogCheck {
  /** The id is empty for a check of the node. */
  readonly serviceId: string;
  readonly definition: CheckDefinition;
}

/** An empty id is not set. Without both ids, the request removes the node with its services. */
export interface CatalogRemoval extends OfNode {
  readonly serviceId: string;
  readonly checkId: string;
}

/** @throws RegistryError `validation_error`, or `not_found` for a feature of Consul that Manifest does not have */
export function parseCatalogRegistration(body: unknown): CatalogRegistration {
  const fields = fieldsOfBody(body, known.catalogRegistrationFields);
  const ofNode = parseNode(fields);
  const all = [
    ...(fields.has('Check') ? [fields.object('Check', known.catalogCheckFields)] : []),
    ...fields.objects('Checks', known.catalogCheckFields),
  ].map((check) => parseCatalogCheck(check, ofNode.agent));
  const checks = all.filter(({ serviceId }) => serviceId !== '');
  const node = {
    name: fields.text('Node'),
    address: lineIn(fields, 'Address'),
    meta: parseNodeMeta(fields),
    details: parseNodeDetails(fields),
    checks: all.filter(({ serviceId }) => serviceId === '').map(asNodeCheck),
  };
  const onlyAddsChecks = node.address === '' && all.length > 0 && !fields.has('Service');
  const request = { ...ofNode, node, keepsNode: fields.flag('SkipNodeUpdate') || onlyAddsChecks };
  if (hasSecret(node.address)) throw invalid('Invalid Address: it contains a password or a token. Use only the host.');
  if (node.address === '' && !request.keepsNode) throw invalid('Must provide address. Set Address or SkipNodeUpdate.');
  if (!fields.has('Service')) {
    refuseUnspecifiedAddress(node.address, 'node');
    if (checks.length > 1)
      throw invalid('A request without Service can have only one check of a service. Send each on its own.');
    return { ...request, check: checks[0] };
  }
  const own = fields.object('Service', known.serviceFields);
  if (own.has('Check') || own.has('Checks')) throw invalid('Invalid Service: put Check and Checks beside Service.');
  const service = parseServiceDefinition(own, 'Service', ofNode.agent, '');
  refuseUnspecifiedAddress(service.address || node.address);
  if (checks.some(({ serviceId }) => serviceId !== service.id)) {
    throw invalid(`Invalid check: ServiceID must be ${JSON.stringify(service.id)}, the ID of the request's service.`);
  }
  return { ...request, service: { ...service, checks: checks.map(({ definition }) => definition) } };
}

/** @throws RegistryError `validation_error` */
export function parseCatalogRemoval(body: unknown): CatalogRemoval {
  const fields = fieldsOfBody(body, known.catalogRemovalFields);
  return { ...parseNode(fields), serviceId: fields.text('ServiceID'), checkId: fields.text('CheckID') };
}

function parseNode(fields: Fields): OfNode {
  const name = fields.text('Node');
  if (name === '') throw invalid('Must provide node. Set Node.');
  // A space would make the keys of `consulKey` ambiguous.
  if (!/^[\w.:[\]-]{1,253}$/.test(name)) {
    throw invalid('Invalid Node. Use a host name or an address of at most 253 characters.');
  }
  return { agent: name.toLowerCase(), datacenter: fields.text('Datacenter') };
}

function parseCatalogCheck(fields: Fields, agent: string): CatalogCheck {
  const [name, serviceId, node] = [lineIn(fields, 'Name'), fields.text('ServiceID'), fields.text('Node')];
  const id = lineIn(fields, 'CheckID') || name;
  if (id === '') throw invalid('Missing check name. Set CheckID or Name.');
  if (node !== '' && node.toLowerCase() !== agent) throw invalid("Invalid check: Node must be the request's Node.");
  const probe = fields.object('Definition', known.catalogProbeFields);
  if (![...probeFields, 'TTL'].some((kind) => probe.has(kind))) {
    throw invalid(
      'Invalid check: Manifest keeps no status that nothing checks. Set Definition with Interval and one of HTTP, TCP, GRPC and H2PING, or omit the check.',
    );
  }
  const definition = parseCheckDefinition(probe, id, name, fields);
  return { serviceId, definition: { ...definition, shown: shownDefinition(probe, definition) } };
}

/**
 * Terraform compares the definition with its own, so the times are those of the request, without defaults and limits. The
 * headers, the body and the credentials in a URL are left out, because every reader sees the result.
 */
function shownDefinition(probe: Fields, { check }: CheckDefinition): CheckDefinition['shown'] {
  const times = ['Interval', 'Timeout', 'TTL', 'DeregisterCriticalServiceAfter'].filter((name) => probe.seconds(name));
  const entries = [
    [check.type.toUpperCase(), check.target],
    ...times.map((name) => [name, durationText(probe.seconds(name))]),
    ...['Method', 'TLSServerName'].map((name) => [name, probe.text(name)]),
    ...['TLSSkipVerify', 'GRPCUseTLS', 'DisableRedirects'].map((name) => [name, probe.flag(name)]),
    ['H2PingUseTLS', check.type === 'h2ping' && check.tls],
  ];
  return Object.fromEntries(entries.filter(([, value]) => value));
}

/** The check of a node removes nothing, as in Consul. */
function asNodeCheck({ definition }: CatalogCheck): CheckDefinition {
  const { remove_after: _removal, ...check } = definition.check;
  if (check.type === 'ttl')
    throw invalid(
      'Invalid check: an external node has no agent that could renew a TTL. Use HTTP, TCP, GRPC or H2PING.',
    );
  if (check.id === agentCheckId) throw invalid(`Invalid check: "${agentCheckId}" is reserved. Choose another CheckID.`);
  return { ...definition, check, ofNode: true };
}

function parseNodeDetails(fields: Fields): NodeDetails | undefined {
  const [ID, TaggedAddresses] = [fields.text('ID'), fields.textMap('TaggedAddresses')];
  if (!/^([\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})?$/i.test(ID)) throw invalid('Bad node ID. Use a UUID, or omit ID.');
  const texts = Object.entries(TaggedAddresses).flat();
  if (Buffer.byteLength(JSON.stringify(TaggedAddresses)) > maxNodeMetaBytes)
    throw invalid(`Invalid TaggedAddresses. They can have at most ${maxNodeMetaBytes} bytes as JSON.`);
  if (texts.some((text) => hasSecret(text) || !/^[!-~]*$/.test(text)))
    throw invalid('Invalid TaggedAddresses. Use only hosts, without a password, a token or white space.');
  if (ID === '' && texts.length === 0) return undefined;
  return { ...(ID && { ID }), ...(texts.length > 0 && { TaggedAddresses }) };
}

function parseNodeMeta(fields: Fields): ExternalNode['meta'] {
  // Reads add this key to the node of an agent, and a client may send back what it has read.
  const { 'consul-network-segment': _segment, ...given } = fields.textMap('NodeMeta');
  if (Buffer.byteLength(JSON.stringify(given)) > maxNodeMetaBytes)
    throw invalid(`Invalid NodeMeta. It can have at most ${maxNodeMetaBytes} bytes as JSON.`);
  return parseMeta(given, 'NodeMeta');
}
