/** Describes the elements that each read of Consul's API lists. `views.ts` turns them into a response. */

import {
  checkShape as check,
  sharedServiceShape as ofService,
  serviceShape as service,
} from '../../../shared/consul/agent-api.ts';
import type { Shape } from '../../../shared/consul/filter.ts';
import {
  type CatalogEntry,
  checkOfNode,
  nodeObjectOf,
  toCatalogEntry,
  toChecksBesideNode,
  toHealthEntry,
  toNode,
  toNodeChecks,
  toRegisteredService,
  toService,
  toServiceChecks,
  toServiceHealth,
} from './entries.ts';
import { TagsByName } from './node-parts.ts';
import type { OwnNode } from './own-node.ts';

/** The path and the query parameters of a read, which select its instances. */
export interface ConsulSelection {
  /** The name of this cluster's region. */
  readonly datacenter: string;
  /** Whether each service shows only the nearest region in which a usable instance matches the rest of the selection. */
  readonly isNearest?: boolean | undefined;
  /** A host agent gets no external services, because it removes each service of its node that it does not know. */
  readonly isForHostAgent?: boolean | undefined;
  /** The service's name in Consul's API, not its native name. Letter case is ignored. */
  readonly name?: string | undefined;
  /** The name of a node. Letter case is ignored. */
  readonly node?: string;
  /** The machine of the caller, if `node` stands for it. */
  readonly ownNode?: OwnNode | undefined;
  /** The name or the address of the node whose entries come first, in lower case. */
  readonly near?: string | undefined;
  /** The status of the checks that `health/state` lists, or `any`. */
  readonly state?: string;
  readonly tags?: readonly string[];
  readonly isPassing?: boolean;
  readonly filter: string;
  /** The entries that the meta of the node must have, each as `key:value`. */
  readonly nodeMeta: readonly string[];
}

/** Describes how one endpoint turns instances into the elements of its response. */
export interface Form<T = unknown> {
  readonly name: string;
  readonly shape: Shape;
  /** An agent adds no labels and scales no weights, because programs compare the response with their own registration. */
  readonly isOfAgent?: true;
  /** Whether the form also gets the entries that stand for nodes. Those come before all services. */
  readonly listsNodes?: true;
  /** Callers connect to what the form lists, so it omits a service without an address. */
  readonly isForCallers?: true;
  /** The form lists only the instances that the caller reaches. The other forms are inventories of all environments. */
  readonly isForTraffic?: true;
  /** Whether the elements have the weights of a service. */
  readonly showsWeights?: true;
  /** See `ServiceScope.hidesStatus`. */
  readonly hidesStatus?: true;
  /** @param first is the first entry of the same node. Only that entry lists the node, so that a response has it once. */
  elementsOf(entry: CatalogEntry, selection: ConsulSelection, first: CatalogEntry): readonly T[];
  /** If this is present, the response is an object with these keys, and not an array. */
  keyOf?(element: T): string;
  /** If this is present, the response is the summary's result, and not the elements themselves. `see` gets each selected instance, even if the filter drops its elements. */
  summarize?(): { see?(entry: CatalogEntry): void; add(element: T): void; result(): unknown };
  /** Returns the response for the caller's own node while it has no services. Other nodes exist only with a service. */
  ofEmptyNode?(node: OwnNode, datacenter: string, filter: (element: T) => boolean): unknown;
}

const node = {
  ID: 'text',
  Node: 'text',
  Address: 'text',
  Datacenter: 'text',
  Meta: 'map',
  TaggedAddresses: 'map',
} as const;

const { Meta: NodeMeta, ...ofNode } = node;

const catalogEntry: Shape = {
  ...ofNode,
  NodeMeta,
  ServiceName: 'text',
  ServiceKind: 'text',
  ...Object.fromEntries(Object.entries(ofService).map(([field, shape]) => [`Service${field}`, shape])),
};

const form = <T>(definition: Form<T>): Form<T> => definition;

export const forms = {
  health: form({
    name: 'health',
    isForTraffic: true,
    isForCallers: true,
    shape: { Node: node, Service: service, Checks: [check] },
    elementsOf: (entry, { isPassing }) =>
      [toHealthEntry(entry)].filter(({ Checks }) => !isPassing || Checks.every(({ Status }) => Status === 'passing')),
  }),
  checks: form({ name: 'checks', shape: check, elementsOf: toServiceChecks }),
  state: form({
    name: 'state',
    listsNodes: true,
    shape: check,
    elementsOf: (entry, { state }, first) =>
      [
        ...(entry === first ? toNodeChecks(entry) : []),
        ...(entry.isNode ? [] : toChecksBesideNode(entry, first)),
      ].filter(({ Status }) => state === 'any' || Status === state),
    ofEmptyNode: (own, _, filter) => [checkOfNode(own)].filter(filter),
  }),
  catalog: form({
    name: 'catalog',
    isForCallers: true,
    hidesStatus: true,
    shape: catalogEntry,
    elementsOf: (entry) => [toCatalogEntry(entry)],
  }),
  nodes: form({
    name: 'nodes',
    listsNodes: true,
    shape: node,
    elementsOf: (entry, _, first) => (entry === first ? [toNode(entry)] : []),
  }),
  names: form({
    name: 'names',
    isForCallers: true,
    shape: catalogEntry,
    // This runs for every instance of the cluster, so the full entry is built only if a filter needs it.
    elementsOf: (entry, { filter }) => [
      { ...(filter && toCatalogEntry(entry)), ServiceName: entry.service.name, ServiceTags: entry.service.tags },
    ],
    summarize: () => new TagsByName(),
  }),
  node: form({
    name: 'node',
    showsWeights: true,
    listsNodes: true,
    shape: service,
    elementsOf: (entry) => (entry.isNode ? [] : [toService(entry)]),
    ofEmptyNode: (own, datacenter) => ({ Node: nodeObjectOf(own, datacenter), Services: {} }),
    summarize() {
      let Node: ReturnType<typeof toNode> | undefined;
      const services = new Map<string, unknown>();
      return {
        see(entry) {
          Node ??= toNode(entry);
        },
        add(each) {
          // Instances of different services or agents can share an id and an address, and none of them may be hidden.
          let key = each.ID;
          for (let count = 2; services.has(key); count++) key = `${each.ID}:${count}`;
          services.set(key, each);
        },
        result: () => (Node ? { Node, Services: Object.fromEntries(services) } : null),
      };
    },
  }),
  nodeServices: form({
    name: 'node services',
    showsWeights: true,
    listsNodes: true,
    shape: service,
    elementsOf: (entry) => (entry.isNode ? [] : [toService(entry)]),
    ofEmptyNode: (own, datacenter) => ({ Node: nodeObjectOf(own, datacenter), Services: [] }),
    summarize() {
      let Node: ReturnType<typeof toNode> | undefined;
      const services: unknown[] = [];
      return {
        see(entry) {
          Node ??= toNode(entry);
        },
        add: (each) => void services.push(each),
        result: () => (Node ? { Node, Services: services } : { Node: null, Services: null }),
      };
    },
  }),
  agentHealth: form({
    name: 'agent health',
    isOfAgent: true,
    shape: {},
    // Unlike the catalog, an agent compares names with regard to letter case.
    elementsOf: (entry, { name = entry.service.name }) => (name === entry.service.name ? [toServiceHealth(entry)] : []),
  }),
  agentServices: form({
    name: 'agent services',
    isOfAgent: true,
    shape: service,
    elementsOf: (entry) => [{ ...toRegisteredService(entry), Datacenter: entry.datacenter }],
    keyOf: ({ ID }) => ID,
  }),
  agentChecks: form({
    name: 'agent checks',
    isOfAgent: true,
    shape: check,
    elementsOf: toServiceChecks,
    keyOf: ({ CheckID }) => CheckID,
  }),
};
