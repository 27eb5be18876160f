/** Says what an instance stores for Consul's API, and under which keys the catalog finds it. */

import type { CheckResult, CheckStatus } from '../checks/checks.ts';
import type { HostedCheckKind } from '../nodes/hosted-checks.ts';
import type { InstanceKey } from '../queries/catalog-queries.ts';
import type { Registration } from '../records.ts';

/**
 * The data that a client of Consul's API registered, kept so that it can read it back unchanged. Manifest's own APIs do
 * not show it.
 */
export interface Compat {
  readonly consul: ConsulService;
}

export interface ConsulService {
  /** The Consul agent within which `id` is unique. It is empty if ids are unique in the whole cluster. */
  readonly agent: string;
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly weights: { readonly passing: number; readonly warning: number };
  /** Further fields of the service by their names in Consul's API, such as `TaggedAddresses`, its `Node` (see `nodeOf`), its `NodeDetails`, and its `ImportMark`. */
  readonly others: Readonly<Record<string, unknown>>;
  /** Consul's details for each check, in the order of `Registration.checks`, which holds the ids of the checks. */
  readonly checks: readonly ConsulCheck[];
  /** Only an instance of a host agent has this field, with the meta of its node. Its first check is `serfHealth`. */
  readonly hosted?:
    | {
        readonly meta: Readonly<Record<string, string>>;
        /** The id of the `NodeClaim` with which the agent has registered the instance. Another id shows a new boot. */
        readonly claim?: string | undefined;
      }
    | undefined;
  /** Only an external node and its services have this field, with the meta of the node (`shared/consul/external-nodes.ts`). */
  readonly external?:
    | {
        readonly meta: Readonly<Record<string, string>>;
        /** Whether the service has named no address, so that its address follows that of the node. */
        readonly hasNodeAddress?: boolean | undefined;
      }
    | undefined;
}

/** What an import has copied, and may therefore change again. */
export interface ImportMark {
  /** The node of the instance in Consul. */
  readonly node: ShownNode;
  /** The ids of the copied checks. */
  readonly checks: readonly string[];
  /** The reason of the copied maintenance. */
  readonly maintenance?: string | undefined;
}

/** Only a copy from `import consul` has a mark. Any other registration of the instance removes it. */
export function importMarkOf(service: Pick<ConsulService, 'others'> | null | undefined): ImportMark | undefined {
  return service?.others.ImportMark as ImportMark | undefined;
}

export function withImportMark<Service extends Pick<ConsulService, 'others'>>(
  service: Service,
  mark: ImportMark,
): Service {
  return { ...service, others: { ...service.others, ImportMark: mark } };
}

/** Returns whether a node of Consul and a node of Manifest are the same machine. */
export function isCopyOfNode(ofConsul: ShownNode, own: ShownNode): boolean {
  return ofConsul.address === own.address || ofConsul.name.toLowerCase() === own.name.toLowerCase();
}

export interface ConsulCheck {
  readonly name: string;
  readonly notes: string;
  /** The initial status, which the check has until its first result. */
  readonly status: CheckStatus;
  /** How the host agent runs a check of the type `reported`. */
  readonly kind?: HostedCheckKind | undefined;
  /** Whether the check belongs to the node, so that each instance of the node has it. */
  readonly ofNode?: boolean | undefined;
  /** The `Definition` that reads show for a check from `catalog/register`. It has no secrets. */
  readonly shown?: Readonly<Record<string, string | boolean>> | undefined;
}

/** Whether the instance is a node or one of its services. The node can have a host agent, or be external. */
export function isPartOfNode({ compat }: Pick<Registration, 'compat'>): boolean {
  return (compat?.consul.hosted ?? compat?.consul.external) !== undefined;
}

/** Whether the check at this position was defined for the node. The first check of a hosted instance is that of its agent. */
export function isCheckOfNode({ compat }: Pick<Registration, 'compat'>, position: number): boolean {
  const isOfAgent = position === 0 && compat?.consul?.hosted !== undefined;
  return !isOfAgent && compat?.consul?.checks?.[position]?.ofNode === true;
}

/** Returns the index key for all instances of an agent, or for its instance with the given service id or check id. */
export function consulKey(agent: string, kind?: 'service' | 'check', id?: string): string {
  return kind === undefined ? agent : `${agent} ${kind} ${id}`;
}

/** Returns the index key for the instances that a host agent or `catalog/register` has put at a node. */
export function keyOfNode(name: string): string {
  return `${name.toLowerCase()} node`;
}

/** Returns the index key for the instance that stands for the node of a host agent. */
export function keyOfNodeInstance(name: string): string {
  return consulKey(name.toLowerCase(), 'service', '');
}

/** Returns the index key for the instance that stands for an external node. The rules for agents must not find that one. */
export function keyOfExternalNode(name: string): string {
  return `${name.toLowerCase()} external`;
}

export interface CheckUpdate extends InstanceKey, CheckResult {
  /** The id of the check to update, which must have the type `ttl` or `reported`. */
  readonly check: string;
}

export type ShownService = Omit<ConsulService, 'agent' | 'checks'>;

export interface ShownNode {
  readonly name: string;
  readonly address: string;
}

/** What `catalog/register` has said about a node besides its name, its address and its meta. */
export interface NodeDetails {
  readonly ID?: string;
  readonly TaggedAddresses?: Readonly<Record<string, string>>;
}

/** The details are stored apart from `Node`, to which a source cannot add fields. */
export function nodeDetailsOf({ others }: Pick<ShownService, 'others'>): NodeDetails | undefined {
  return others.NodeDetails as NodeDetails | undefined;
}

/** Only a service from `catalog/register` names its node. For any other service, its address stands for the node. */
export function nodeOf({ address, others }: ShownService): ShownNode {
  return (others.Node as ShownNode | undefined) ?? { name: address, address };
}
