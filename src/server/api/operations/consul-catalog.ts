import { slice } from '../../../shared/base/slices.ts';
import { unknown } from '../../../shared/consul/agent-api.ts';
import type { CatalogRegistration } from '../../../shared/consul/catalog-requests.ts';
import { type CheckDefinition, type ConsulDefinition, withChecks } from '../../../shared/consul/definitions.ts';
import {
  atNode,
  type ExternalNode,
  externalNodeOf,
  isSameNode,
  othersAt,
  toNodeRegistration,
} from '../../../shared/consul/external-nodes.ts';
import { invalid } from '../../../shared/consul/fields.ts';
import { toDefinition } from '../../../shared/consul/mapping.ts';
import { mayChange } from '../../../shared/model/access/write-rights.ts';
import type { CompatService, ListingView } from '../../../shared/model/consul/compat-service.ts';
import { isOvertaken, maxAttempts } from '../../../shared/model/overtaken.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { keyOfExternalNode, keyOfNode, nodeDetailsOf, nodeOf } from '../../../shared/replicated/consul/compat.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { keepingStoredUrls } from '../../../shared/replicated/metadata-secrets.ts';
import { agentService, standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { isHosted, refuseHosted } from '../../../shared/replicated/owners.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { isHidden } from '../access/hidden-instances.ts';
import { instancesOfNode } from '../nodes/belongings.ts';
import { findNode } from '../nodes/node-names.ts';
import type { Permissions, Services } from '../operation-context.ts';
import { ConsulAgent } from './consul-agent.ts';

/** These keys only ask consul-esm to run the checks of a node. Members do that anyway, so a request can do without them. */
const optionalMeta: readonly string[] = ['external-node', 'external-probe'];

const servicesView: ListingView<readonly Instance[]> = {
  key: 'external services',
  *make(instances) {
    if (slice.isOver()) yield;
    return instances.filter(({ registration }) => !isHosted(registration) && !standsForNodes(registration.name));
  },
  // The cache can keep instances alive that the registry has replaced.
  bytesOf: ({ length }) => 2_000 * length,
};

type Target = Pick<Registration, 'name' | 'metadata'>;

/**
 * Carries out `catalog/register` and `catalog/deregister` for one node. The node and each of its services take a write of
 * their own, so a request that fails halfway must be repeated, and then completes the change.
 */
export class ConsulCatalog {
  readonly #agent: ConsulAgent;
  readonly #compat: CompatService;
  readonly #node: string;
  readonly #options: ServedOptions;
  readonly #caller: Permissions;

  /** @throws RegistryError as the constructor of `ConsulAgent` */
  constructor(services: Services, compat: CompatService, node: string, options: ServedOptions, caller: Permissions) {
    this.#agent = new ConsulAgent(services, compat, node, options, caller);
    this.#compat = compat;
    this.#node = node;
    this.#options = options;
    this.#caller = caller;
  }

  async register(request: CatalogRegistration): Promise<void> {
    // Reads that begin together share one round to the leader.
    const findingHost = findNode(this.#compat, this.#node, this.#options);
    const [host, listed, services] = await Promise.all([findingHost, this.#findOwn(), this.#findServices()]);
    const before = listed && externalNodeOf(listed);
    const existing = before ?? impliedNode(host ? [host] : services);
    const wanted = nodeAfter(request, existing);
    await this.#refuseHiddenNode(request, existing ?? wanted, [host, listed, ...services]);
    const hasAddress = wanted.address !== '';
    if (!hasAddress && (!request.check || request.node.checks.length > 0))
      throw invalid(`Must provide address. The node ${wanted.name} is new, so set Address.`);
    const outdated = outdatedAmong(services, wanted);
    const targets = [toNodeRegistration(wanted).body, ...registrationsOf([listed ?? [], outdated].flat())];
    const writesNode = hasAddress && !host && targets.every((each) => this.#mayChange(each));
    // The right to write a service suffices to register it. Its node then stays as it is.
    if (!writesNode && needsNode(request, wanted, before)) {
      refuseHosted(host?.registration);
      throw this.#refusal();
    }
    // A conflict between the checks of the node and of a service must show before the first write.
    if (writesNode) for (const each of definitionsOf(outdated).concat(request.service ?? [])) atNode(each, wanted);
    if (writesNode && !isSameNode(before, wanted)) {
      const { body, compat } = toNodeRegistration(wanted);
      await this.#compat.validate(body, compat, this.#caller.optionsFor(agentService, this.#options));
    }
    // The service comes first, so that a refused service leaves no node behind. It gets new checks of the node afterwards.
    const node = writesNode ? { ...wanted, checks: before?.checks ?? [] } : before;
    await this.#registerService(request, wanted, node);
    if (writesNode) await this.#changeNode((current) => nodeAfter(request, current ?? wanted));
    if (node) await this.#updateCopies();
  }

  /**
   * A service shows the address, the meta and the checks of its node. So a limited reader must give the address of a node
   * at which it sees nothing.
   */
  async #refuseHiddenNode(
    { node, service }: CatalogRegistration,
    { address }: ExternalNode,
    found: readonly (Instance | undefined)[],
  ): Promise<void> {
    const known = found.filter((each) => each !== undefined);
    const { identity } = this.#caller;
    const areHidden = (instances: readonly Instance[]) =>
      registrationsOf(instances).every((each) => isHidden(each, identity));
    if (known.length === 0 || address === (node.address || service?.address) || !areHidden(known)) return;
    const atThisNode = await instancesOfNode(this.#compat, this.#node.toLowerCase(), this.#options);
    // A native instance proves nothing, because any writer can name a node in its metadata.
    if (!areHidden(atThisNode.filter(({ registration }) => registration.compat))) return;
    throw new RegistryError(
      'forbidden',
      `The token "${identity.name}" may read nothing at the node ${this.#node}. Set Address to the address of that node, or choose another Node.`,
    );
  }

  /** Removes a service or else a check, or the node with all its services if both ids are empty. */
  async deregister(serviceId: string, checkId: string): Promise<void> {
    if (serviceId !== '') return this.#agent.deregisterFromNode(serviceId, checkId);
    const [listed, services] = await Promise.all([this.#findOwn(), this.#findServices()]);
    if (checkId !== '') return this.#removeCheck(checkId, listed, services);
    await this.#agent.deregisterFromNode('', '');
    // The right to write the services suffices to remove them. Their node then stays.
    if (listed && this.#mayChange(listed.registration)) await this.#agent.remove(listed);
  }

  async #removeCheck(id: string, listed: Instance | undefined, services: readonly Instance[]): Promise<void> {
    const isMeant = ({ check }: CheckDefinition): boolean => check.id === id;
    const holders = [listed ?? [], services].flat().filter((each) => externalNodeOf(each)?.checks.some(isMeant));
    if (holders.length === 0) return this.#agent.deregisterFromNode('', id);
    if (!registrationsOf(holders).every((each) => this.#mayChange(each))) throw this.#refusal();
    const without = <T extends Pick<ExternalNode, 'checks'>>(owner: T): T => ({
      ...owner,
      checks: owner.checks.filter((each) => !isMeant(each)),
    });
    await this.#changeNode((node) => node && without(node));
    for (const service of definitionsOf(holders.filter((each) => each !== listed)))
      await this.#agent.update(service.id, without);
  }

  /** @param node is absent if the node has no instance, and exists only as a name and an address in its services */
  async #registerService(
    { service, check }: CatalogRegistration,
    wanted: ExternalNode,
    node: ExternalNode | undefined,
  ): Promise<void> {
    const placed = (each: ConsulDefinition): ConsulDefinition => (node ? atNode(each, node) : each);
    if (check) {
      const { serviceId, definition } = check;
      const isListed = await this.#agent.update(serviceId, (each) => placed(withChecks(each, [definition])));
      if (!isListed) throw unknown('service', serviceId);
    }
    if (!service) return;
    const { address } = wanted;
    const hasNodeAddress = service.address === '' && node?.address === address;
    const complete = {
      ...service,
      address: service.address || address,
      others: othersAt(wanted, service.others),
      ...(node && { external: { meta: node.meta, hasNodeAddress } }),
    };
    await this.#agent.register(complete, true, placed);
  }

  /** Reads, changes and writes the node's own instance. If another write comes in between, it begins again. */
  async #changeNode(change: (before: ExternalNode | undefined) => ExternalNode | undefined): Promise<void> {
    const options = this.#caller.optionsFor(agentService, this.#options);
    for (let attempt = 1; ; attempt++) {
      const listed = await this.#findOwn();
      const before = listed && externalNodeOf(listed);
      const node = change(before);
      if (!node || isSameNode(before, node)) return;
      const { body, compat } = toNodeRegistration(node);
      try {
        const leased = listed ? { ...body, lease_id: listed.leaseId } : body;
        return await this.#compat.register(leased, compat, options, listed?.registration ?? null);
      } catch (error) {
        if (!isOvertaken(error) || attempt === maxAttempts) throw error;
      }
    }
  }

  /** Copies the node into its services. It repeats that if it may have overwritten the copies of a newer node. */
  async #updateCopies(): Promise<void> {
    let copied: ExternalNode | undefined;
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const [listed, services] = await Promise.all([this.#findOwn(), this.#findServices()]);
      const node = listed && externalNodeOf(listed);
      if (!node || (copied && isSameNode(copied, node))) return;
      const outdated = outdatedAmong(services, node).filter(({ registration }) => this.#mayChange(registration));
      // A request that changes the node later finds the services of this request, and updates their copies itself.
      if (outdated.length === 0) return;
      for (const { id } of definitionsOf(outdated)) await this.#agent.update(id, (service) => atNode(service, node));
      copied = node;
    }
  }

  #findOwn(): Promise<Instance | undefined> {
    return this.#compat.find(keyOfExternalNode(this.#node), this.#options);
  }

  async #findServices(): Promise<readonly Instance[]> {
    return (await this.#compat.listing({ of: 'indexed', key: keyOfNode(this.#node) }, servicesView, this.#options))
      .value;
  }

  /** The token of a node may write its node only as a host agent. */
  #mayChange(target: Target): boolean {
    const { identity } = this.#caller;
    if (!mayChange(identity, target.name) || (identity.node && standsForNodes(target.name))) return false;
    const { environments } = this.#caller.optionsFor(target.name, this.#options);
    return !environments || !crossingOf(environments, target);
  }

  #refusal(): RegistryError {
    return this.#caller.refusalTo(
      `change the node ${this.#node}, which needs the right to write "${agentService}" and each service of the node, in their environments`,
    );
  }
}

/** A request replaces the address and all meta, but only adds checks, as in Consul. */
function nodeAfter({ node, keepsNode, service }: CatalogRegistration, before: ExternalNode | undefined): ExternalNode {
  const kept = keepsNode && before ? before : { ...node, address: node.address || (service?.address ?? '') };
  const meta = keepingStoredUrls(kept.meta, before?.meta, 'NodeMeta');
  return withChecks({ ...kept, meta, checks: before?.checks ?? [] }, node.checks);
}

/** Returns the node that reads show if no external node with its name is stored. */
function impliedNode(services: readonly Instance[]): ExternalNode | undefined {
  const [first] = definitionsOf(services.slice(0, 1));
  return first && { ...nodeOf(first), meta: {}, checks: [], details: nodeDetailsOf(first) };
}

/** Whether the request asks for something that only the node's own instance can store. */
function needsNode(request: CatalogRegistration, wanted: ExternalNode, before: ExternalNode | undefined): boolean {
  if (request.node.checks.length > 0 || !(request.service || request.check)) return true;
  return Object.entries(wanted.meta).some(([key, value]) => !optionalMeta.includes(key) && before?.meta[key] !== value);
}

function outdatedAmong(services: readonly Instance[], node: ExternalNode): readonly Instance[] {
  return services.filter((each) => !isSameNode(externalNodeOf(each), node));
}

function registrationsOf(instances: readonly Instance[]): readonly Registration[] {
  return instances.map(({ registration }) => registration);
}

function definitionsOf(instances: readonly Instance[]): readonly ConsulDefinition[] {
  return instances.flatMap(({ registration }) => toDefinition(registration) ?? []);
}
