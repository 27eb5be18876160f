import { isIP, isIPv6 } from 'node:net';
import {
  type AgentServiceHealth,
  nodeIdOf,
  presumedOutput,
  serviceHealthOf,
} from '../../../shared/consul/agent-api.ts';
import { probeFields } from '../../../shared/consul/definitions.ts';
import { nodeMetaOf } from '../../../shared/model/consul/instance-indexes.ts';
import { shownService } from '../../../shared/model/consul/shown-service.ts';
import type { WeightLookup } from '../../../shared/model/consul/weights.ts';
import type { ElectionLookup } from '../../../shared/model/selector/selector.ts';
import { withTrueLabels } from '../../../shared/model/selector/shown-labels.ts';
import { traffic } from '../../../shared/model/traffic.ts';
import type { CheckState } from '../../../shared/replicated/checks/checks.ts';
import { conditionOf, isTakenAsUp, isUnchecked } from '../../../shared/replicated/conditions.ts';
import {
  type ConsulCheck,
  isPartOfNode,
  type NodeDetails,
  nodeDetailsOf,
  nodeOf,
  type ShownNode,
  type ShownService,
} from '../../../shared/replicated/consul/compat.ts';
import { type IndexOrigin, indexOfRevision } from '../../../shared/replicated/consul/indexes.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { membersService } from '../../../shared/replicated/members-service.ts';
import { isEngineSilent } from '../../../shared/replicated/nodes/engine-check.ts';
import { agentCheckId, isNodeInstance } from '../../../shared/replicated/nodes/nodes.ts';
import { isHosted, ownerOf } from '../../../shared/replicated/owners.ts';
import { hideSecrets, shownTarget } from '../../../shared/replicated/secrets.ts';

/** Builds the objects of Consul's responses. Each instance brings its own node (`nodeOf`) and that node's checks. */

/** An instance, together with the values that Consul's API shows for it. */
export interface CatalogEntry {
  readonly instance: Instance;
  readonly service: ShownService;
  /** The region of the instance. */
  readonly datacenter: string;
  /** Consul's index of the last change of the instance. */
  readonly index: number;
  /** Whether the instance stands for a node, and so is no service. */
  readonly isNode?: true;
}

/** What an entry shows only in view of the other instances of its service. */
export interface Peers {
  readonly elections: ElectionLookup;
  readonly weights: WeightLookup;
}

/**
 * Returns `null` for an instance that Consul's clients do not see. Members are hidden, because Traefik would route to them.
 * @param peers is `null` if the entry must have the labels and the weights as they were registered
 */
export function entryOf(
  instance: Instance,
  ownDatacenter: string,
  origin: IndexOrigin,
  peers: Peers | null,
): CatalogEntry | null {
  const { datacenter = ownDatacenter } = instance.registration;
  const isHidden = instance.registration.name === membersService || isNodeInstance(instance.registration);
  const registered = isHidden ? null : shownService(instance);
  const service =
    registered && peers
      ? { ...withTrueLabels(registered, instance, peers.elections), weights: peers.weights(instance) }
      : registered;
  return service && { instance, service, datacenter, index: indexOfRevision(instance.revision, origin) };
}

/** Returns `null` unless the instance stands for a node. */
export function nodeEntryOf(instance: Instance, datacenter: string, origin: IndexOrigin): CatalogEntry | null {
  const service = instance.registration.compat?.consul;
  if (service?.id !== '' || !isPartOfNode(instance.registration)) return null;
  return { instance, service, datacenter, index: indexOfRevision(instance.revision, origin), isNode: true };
}

/** The indexes of nodes, and of a `serfHealth` without an agent, are constant. */
const unchanged = { CreateIndex: 1, ModifyIndex: 1 };

function indexesOf({ index }: CatalogEntry) {
  return { CreateIndex: index, ModifyIndex: index };
}

/** Returns a text that identifies the node of an instance. Nodes in different regions can have the same name. */
export function nodeKeyOf({ service, instance: { registration } }: CatalogEntry): string {
  const name = nodeOf(service).name.toLowerCase();
  return registration.datacenter === undefined ? name : `${name} in ${registration.datacenter}`;
}

/**
 * Without a host agent, a node is named after the address of its instance or the `Node` of an external service, and
 * always passes `serfHealth`. The node of a copy from another region has no meta.
 */
export function toNode(entry: CatalogEntry) {
  const node = nodeObjectOf(nodeOf(entry.service), entry.datacenter, nodeKeyOf(entry));
  if (!isHosted(entry.instance.registration))
    return Object.assign(node, shownDetailsOf(entry), { Meta: nodeMetaOf(entry.instance.registration) });
  const { Address } = node;
  const TaggedAddresses = isIPv6(Address)
    ? { lan: Address, lan_ipv6: Address, wan: Address, wan_ipv6: Address }
    : { lan: Address, lan_ipv4: Address, wan: Address, wan_ipv4: Address };
  return Object.assign(node, { TaggedAddresses, Meta: nodeMetaOf(entry.instance.registration) });
}

/** A source can write any value into the details of its copies, so only the known fields are shown. */
function shownDetailsOf({ service }: CatalogEntry): NodeDetails {
  const { ID, TaggedAddresses } = nodeDetailsOf(service) ?? {};
  return { ...(ID && { ID }), ...(TaggedAddresses && { TaggedAddresses }) };
}

/** @param key identifies the node, as the result of `nodeKeyOf` does */
export function nodeObjectOf({ name, address }: ShownNode, datacenter: string, key = name.toLowerCase()) {
  const TaggedAddresses = { lan: address, wan: address };
  // Traefik tells instances with the same id apart by the id of their node.
  const ID = nodeIdOf(key);
  return { ID, Node: name, Address: address, Datacenter: datacenter, TaggedAddresses, Meta: {}, ...unchanged };
}

/** Only the catalog has an empty `Proxy`. In a response below `agent/`, typed clients would require the fields of a real proxy. */
const emptyProxy = { MeshGateway: {}, Expose: {} };

/** Consul's agent tags the IP address of a service for both networks. `catalog/register` adds no such tags. */
export function toService(entry: CatalogEntry) {
  const { address: Address, port: Port, others } = entry.service;
  const { registration } = entry.instance;
  const [service, family] = [Object.assign(toRegisteredService(entry), { Proxy: emptyProxy }), isIP(Address)];
  if (family === 0 || (others.Node && ownerOf(registration) === 'client')) return service;
  const own = { Address, Port };
  const added = family === 4 ? { lan_ipv4: own, wan_ipv4: own } : { lan_ipv6: own, wan_ipv6: own };
  return Object.assign(service, { TaggedAddresses: Object.assign(added, others.TaggedAddresses) });
}

/** Unlike in Consul 1.7.3, `Address` is never empty, and a missing `Meta` is `{}`. */
export function toRegisteredService(entry: CatalogEntry) {
  const { id, name, tags, address, port, meta, weights } = entry.service;
  const { Node: _node, NodeDetails: _details, ...others } = entry.service.others;
  return {
    ID: id,
    Service: name,
    Tags: tags,
    Address: address,
    Port: port,
    Meta: meta,
    Weights: { Passing: weights.passing, Warning: weights.warning },
    EnableTagOverride: false,
    ...others,
    Connect: {},
    ...indexesOf(entry),
  };
}

/** The fields of a service that an entry of the catalog does not show with the prefix `Service`. */
const unprefixed: ReadonlySet<string> = new Set(['Service', 'CreateIndex', 'ModifyIndex']);

/** A filter of `catalog/services` needs this entry for every instance, so it is built without intermediate copies. */
export function toCatalogEntry(entry: CatalogEntry) {
  const { ID, Node, Address, Datacenter, TaggedAddresses, Meta: NodeMeta } = toNode(entry);
  const service = toService(entry);
  const shown = {
    ID,
    Node,
    Address,
    Datacenter,
    TaggedAddresses,
    CreateIndex: service.CreateIndex,
    ModifyIndex: service.ModifyIndex,
    NodeMeta,
    ServiceKind: '',
    ServiceName: service.Service,
    ServiceID: service.ID,
    ServiceTags: service.Tags,
  };
  for (const [field, value] of Object.entries(service))
    if (!unprefixed.has(field)) (shown as Record<string, unknown>)[`Service${field}`] = value;
  return shown;
}

/** Returns the checks of an instance's node, sorted by id. */
export function toNodeChecks(entry: CatalogEntry): HealthCheck[] {
  const { instance, service, isNode } = entry;
  const { checks = [], compat } = instance.registration;
  const alive = checkOfNode(nodeOf(service));
  if (!compat || !isPartOfNode(instance.registration)) return [alive];
  const all = checks.flatMap(({ id: CheckID }, position): HealthCheck | [] => {
    const [own, state] = [compat.consul.checks[position], instance.checks?.[position]];
    if (!own?.ofNode) return [];
    const Status = statusOfCheck(state, instance);
    const ofAgent = Status === 'critical' ? 'Agent not live or unreachable' : alive.Output;
    const Output = CheckID === agentCheckId ? ofAgent : hideSecrets(state?.output ?? '');
    const [Name, Notes, Definition] = [hideSecrets(own.name), hideSecrets(own.notes), definitionOf(own)];
    return { ...alive, CheckID, Name, Status, Notes, Output, Type: own.kind ?? '', Definition, ...indexesOf(entry) };
  });
  if (compat.consul.external) all.push(alive);
  if (isNode && instance.maintenance?.reason !== undefined) {
    const own = { CheckID: '_node_maintenance', Name: 'Node Maintenance Mode', Type: 'maintenance' };
    all.push({
      ...alive,
      ...own,
      Status: 'critical',
      Notes: instance.maintenance.reason,
      Output: '',
      ...indexesOf(entry),
    });
  }
  return all.sort((one, other) => (one.CheckID < other.CheckID ? -1 : 1));
}

function definitionOf({ shown = {} }: Pick<ConsulCheck, 'shown'> = {}): ConsulCheck['shown'] {
  const kind = probeFields.find((each) => each in shown);
  return kind ? { ...shown, [kind]: shownTarget(String(shown[kind])) } : shown;
}

export function checkOfNode({ name }: ShownNode): HealthCheck {
  const own = { CheckID: agentCheckId, Name: 'Serf Health Status', Status: 'passing', Notes: '' };
  const ofService = { ServiceID: '', ServiceName: '', ServiceTags: [], Type: '', Definition: {} };
  return { Node: name, ...own, Output: 'Agent alive and reachable', ...ofService, ...unchanged };
}

export interface HealthCheck {
  readonly CheckID: string;
  readonly Status: string;
  readonly [field: string]: unknown;
}

/** Consul has no status `unknown`. The table in `shared/model/traffic.ts` says what stands in for it. */
function statusOfCheck(state: CheckState | undefined, instance: Instance): string {
  if (state?.status === 'unknown' && instance.presumed && isTakenAsUp(instance))
    return traffic[conditionOf(instance).health].consul;
  if (!state || isUnchecked(state, instance)) return traffic.unchecked.consul;
  if (isEngineSilent(state)) return traffic.presumed.consul;
  return state.status === 'unknown' ? traffic.unknown.consul : state.status;
}

/**
 * A native instance without checks and an instance of a source get a check that shows their status. Consul's clients
 * know no other status, and Fabio routes only instances that have a check.
 */
export function toServiceChecks(entry: CatalogEntry): HealthCheck[] {
  const { instance, service } = entry;
  const { registration, checks: states = [], maintenance } = instance;
  const { checks = [], compat } = registration;
  const shown = (CheckID: string, Type: string, Status: string, Output: string, own?: Omit<ConsulCheck, 'status'>) => ({
    Node: nodeOf(service).name,
    CheckID,
    Name: own ? hideSecrets(own.name) : `Service '${service.name}' check`,
    Status,
    Notes: hideSecrets(own?.notes ?? ''),
    Output: hideSecrets(Output),
    ServiceID: service.id,
    ServiceName: service.name,
    // These are the current tags. Consul keeps the tags from the time when the check was registered.
    ServiceTags: service.tags,
    Type,
    Definition: definitionOf(own),
    ...indexesOf(entry),
  });
  const withoutResult = instance.presumed && isTakenAsUp(instance) ? presumedOutput : '';
  const all = checks.flatMap(({ id, type }, position): HealthCheck | [] => {
    const state = states[position];
    const nativeId = checks.length === 1 ? `service:${service.id}` : `service:${service.id}:${position + 1}`;
    const own = compat?.consul.checks[position];
    if (own?.ofNode) return [];
    const output = state?.output || (state?.status === 'unknown' ? withoutResult : '');
    return shown(compat ? id : nativeId, own?.kind ?? type, statusOfCheck(state, instance), output, own);
  });
  const showsStatus = !compat || registration.source !== undefined;
  const { health, drain } = conditionOf(instance);
  if (showsStatus && all.length === 0)
    all.push(shown(`service:${service.id}`, 'ttl', traffic[health].consul, withoutResult));
  if (drain === null) return all;
  const own = { name: 'Service Maintenance Mode', notes: maintenance?.reason ?? 'An operator drains this instance.' };
  return [shown(`_service_maintenance:${service.id}`, 'maintenance', traffic[drain].consul, '', own), ...all];
}

/** Returns the checks of a service without a maintenance that only repeats the `_node_maintenance` of `node`. */
export function toChecksBesideNode(entry: CatalogEntry, node: CatalogEntry): HealthCheck[] {
  const reason = node.isNode && node.instance.maintenance?.reason;
  return toServiceChecks(entry).filter(({ Type, Notes }) => Type !== 'maintenance' || Notes !== reason);
}

export function toHealthEntry(entry: CatalogEntry) {
  return { Node: toNode(entry), Service: toService(entry), Checks: allChecksOf(entry) };
}

export function allChecksOf(entry: CatalogEntry): HealthCheck[] {
  return [...toNodeChecks(entry), ...toServiceChecks(entry)];
}

export function toServiceHealth(entry: CatalogEntry): AgentServiceHealth {
  return serviceHealthOf(toRegisteredService(entry), toServiceChecks(entry));
}
