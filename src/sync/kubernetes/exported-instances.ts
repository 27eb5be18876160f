/** This file turns labelled Services and their EndpointSlices into instances. It does no I/O. */

import semver from 'semver';
import { sharedKey } from '../../shared/model/selector/reach.ts';
import { longName } from '../../shared/replicated/environment-names.ts';
import { podNodeKey } from '../../shared/replicated/nodes/nodes.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { Omissions, SourceInstance } from '../../shared/replicated/sources/sources.ts';
import { maxIdCharacters } from '../../shared/replicated/validation/registration-schemas.ts';
import { idWithHash } from '../ids.ts';
import { interfacesOf, mainInterfaceMetadata, portLabelProblem } from './exported-ports.ts';
import { compareText, labelProblem, shortHash } from './names.ts';
import { type EndpointSlice, keyOf, labels, manager, type Port, type Service, type SliceEndpoint } from './objects.ts';
import { noVersion, PodVersions } from './pod-versions.ts';

export interface ExportedService {
  readonly service: Service;
  readonly slices: readonly EndpointSlice[];
}

interface Health {
  readonly isServing: boolean;
  readonly isTerminating: boolean;
}

/** A target is a pod, an endpoint without a pod, or an address of a load balancer. */
interface Target extends Health {
  readonly name: string;
  readonly host: string;
  readonly ports: readonly Port[];
  readonly zone?: string | undefined;
  readonly node?: string | undefined;
  /** Only a pod has this field. */
  readonly pod?: { readonly uid: string | undefined; readonly version: string } | undefined;
}

/**
 * Returns the instances of one service of Manifest, and messages about what cannot be exported.
 * @param exported all Services that are exported under `name`
 */
export function exportedInstances(
  source: string,
  name: string,
  exported: readonly ExportedService[],
  versions: PodVersions = new PodVersions(),
): { instances: SourceInstance[]; skipped: Omissions | undefined; problems: string[] } {
  const collector = new InstanceCollector(source, name, versions);
  // Older Services come first, so that a new Service never changes the id of an existing instance.
  const order = ({ service }: ExportedService) => `${service.metadata.creationTimestamp} ${keyOf(service)}`;
  for (const each of exported.toSorted((a, b) => compareText(order(a), order(b)))) collector.addService(each);
  return { instances: collector.listInstances(), skipped: collector.skipped, problems: [...collector.problems] };
}

/** Collects the instances of all Services that are exported under one name. */
class InstanceCollector {
  readonly problems = new Set<string>();
  skipped: Omissions | undefined;
  readonly #source: string;
  readonly #name: string;
  readonly #versions: PodVersions;
  /** The key is the namespace and the name of a target, so a pod that several Services select is one instance. */
  readonly #targets = new Map<
    string,
    { instance: SourceInstance; readonly main: string | undefined; readonly service: Service }
  >();
  readonly #ids = new Set<string>();

  constructor(source: string, name: string, versions: PodVersions) {
    this.#versions = versions;
    this.#source = source;
    this.#name = name;
  }

  addService({ service, slices }: ExportedService): void {
    const isBalancer = service.spec.type === 'LoadBalancer';
    const problem = labelProblem(labels.export, this.#name) ?? obstacleTo(service);
    if (problem !== null) {
      // A Service counts even without an endpoint, because its label asks for an export.
      const count = isBalancer ? 1 : Math.max(1, podsOf(service, slices).length);
      this.#skip(count, `the Service ${keyOf(service)} is not exported: ${problem}`);
      return;
    }
    for (const warning of [portLabelProblem(service), missingSlices(service, slices)])
      if (warning) this.problems.add(warning);
    const version = versionOf(service);
    const pods = podsOf(service, slices);
    for (const target of isBalancer ? balancersOf(service, pods) : pods) this.#addTarget(target, service, version);
  }

  #addTarget(target: Target, service: Service, version: string): void {
    const { interfaces, main } = interfacesOf(service, target.host, target.ports);
    if (Object.keys(interfaces).length === 0) {
      this.#skip(
        1,
        `the Service ${keyOf(service)} has endpoints without a port, which are not exported. ` +
          'Give the Service a port whose targetPort all its pods have.',
      );
      return;
    }
    const { namespace, labels: given = {} } = service.metadata;
    const name = this.#nameOf(target, service, interfaces);
    const key = `${namespace}/${name}`;
    const known = this.#targets.get(key);
    if (known) {
      known.instance = { ...known.instance, interfaces: { ...interfaces, ...known.instance.interfaces } };
      return;
    }
    const id = idOf(this.#source, namespace, name, this.#ids);
    this.#ids.add(id);
    // The registry validates the environment, and its refusal names the allowed values.
    const environment = longName(given[labels.environment]) as Environment | undefined;
    const instance: SourceInstance = {
      name: this.#name,
      id,
      version: target.pod
        ? this.#versions.versionOf({ id, host: target.host, uid: target.pod.uid }, target.pod.version)
        : version,
      interfaces,
      metadata: {
        kubernetes_namespace: namespace,
        kubernetes_service: service.metadata.name,
        ...(target.node && { [podNodeKey]: target.node }),
        ...(target.zone && { zone: target.zone }),
        ...(environment && { environment }),
        ...(given[labels.shared] === 'true' && { [sharedKey]: true }),
      },
      status: target.isServing ? 'up' : 'unhealthy',
      draining: target.isTerminating,
    };
    this.#targets.set(key, { instance, main, service });
  }

  /**
   * An endpoint is an address and a port. So a target gets a name with its ports if an earlier target of its name has
   * another port for the same interface. Only a pod that several Services select stays one instance.
   */
  #nameOf(target: Target, service: Service, interfaces: Readonly<Record<string, string>>): string {
    const known = this.#targets.get(`${service.metadata.namespace}/${target.name}`);
    if (!known || (target.pod && known.service !== service)) return target.name;
    const differs = ([type, address]: [string, string]) => (known.instance.interfaces[type] ?? address) !== address;
    return Object.entries(interfaces).some(differs) ? `${target.name}-${numbersOf(target.ports)}` : target.name;
  }

  #skip(count: number, problem: string): void {
    this.problems.add(problem);
    this.skipped = { count: (this.skipped?.count ?? 0) + count, example: this.skipped?.example ?? problem };
  }

  listInstances(): SourceInstance[] {
    return [...this.#targets.values()].map(({ instance, main }) => ({
      ...instance,
      metadata: { ...instance.metadata, ...mainInterfaceMetadata(instance.interfaces, main) },
    }));
  }
}

function obstacleTo({ metadata, spec, status }: Service): string | null {
  if (spec.type === 'ExternalName') {
    return 'its type is ExternalName, so it has no endpoints. Register its host with "chora-manifest register".';
  }
  if (spec.type !== 'LoadBalancer') return null;
  if (metadata.labels?.[labels.import] !== undefined && !spec.selector) {
    return `its load balancer leads to imported instances, which would form a loop. Remove the label ${labels.export}.`;
  }
  if (status?.loadBalancer?.ingress?.length) return null;
  return 'its load balancer has no address yet. If this lasts, see the events in "kubectl describe service".';
}

/** Kubernetes copies the labels of a Service only to the slices that it creates for the Service's selector. */
function missingSlices(service: Service, slices: readonly EndpointSlice[]): string | null {
  const hasSelector = Object.keys(service.spec.selector ?? {}).length > 0;
  if (hasSelector || slices.length > 0 || service.metadata.labels?.[labels.import] !== undefined) return null;
  return (
    `the Service ${keyOf(service)} has no selector, and no EndpointSlice with the label ${labels.export}. ` +
    'If you write its Endpoints or EndpointSlices yourself, give them this label too.'
  );
}

function versionOf({ metadata }: Service | EndpointSlice): string {
  const label = metadata.labels?.[labels.version] ?? '';
  return /^\d/.test(label) && semver.parse(label) !== null ? label : noVersion;
}

/**
 * A hash keeps ids distinct if the name had to be changed, or if the id is taken: the pod `c` in the namespace `a-b`
 * and the pod `b-c` in the namespace `a` have the same plain id.
 */
function idOf(source: string, namespace: string, name: string, taken: ReadonlySet<string>): string {
  const plain = `${source}-${namespace}-${name}`;
  const allowed = plain.replaceAll(/[^a-zA-Z0-9-]/g, '-');
  if (allowed === plain && plain.length <= maxIdCharacters && !taken.has(plain)) return plain;
  return idWithHash(allowed, shortHash(namespace, name));
}

function numbersOf(ports: readonly Port[]): string {
  return ports
    .map(({ port = 0 }) => port)
    .sort((a, b) => a - b)
    .join('-');
}

/** A lower rank is a better state. */
const rankOf = ({ isServing, isTerminating }: Health): number => (isServing ? 0 : 2) + Number(isTerminating);

function healthOf({ conditions }: SliceEndpoint): Health {
  return {
    isServing: conditions?.serving ?? conditions?.ready ?? true,
    isTerminating: conditions?.terminating ?? false,
  };
}

/**
 * Joins the slices by pod and ports. With dual stack, a pod is in two slices, and the address of the Service's first family is
 * used. While a pod moves between slices of one family, its better state is used.
 */
function podsOf(service: Service, slices: readonly EndpointSlice[]): Target[] {
  const family = service.spec.ipFamilies?.[0] ?? 'IPv4';
  const order = (slice: EndpointSlice) => `${Number(slice.addressType !== family)}${slice.metadata.name}`;
  const pods = new Map<string, Target>();
  const families = new Map<string, string>();
  for (const slice of slices.toSorted((a, b) => compareText(order(a), order(b)))) {
    if (slice.metadata.labels?.[labels.managedBy] === manager) continue;
    const { addressType } = slice;
    const ports = slice.ports ?? [];
    const numbers = numbersOf(ports);
    // Kubernetes copies the labels of a Service to its slices. A new pod can arrive here before the new label of the Service.
    const version = versionOf(slice.metadata.labels?.[labels.version] === undefined ? service : slice);
    for (const endpoint of slice.endpoints ?? []) {
      const [host] = endpoint.addresses;
      if (host === undefined) continue;
      const name = endpoint.targetRef?.name ?? host;
      if ((families.get(name) ?? addressType) !== addressType) continue;
      families.set(name, addressType);
      const pod = endpoint.targetRef && { uid: endpoint.targetRef.uid, version };
      const target = { name, host, pod, ports, zone: endpoint.zone, node: endpoint.nodeName, ...healthOf(endpoint) };
      const known = pods.get(`${name} ${numbers}`);
      if (!known || rankOf(target) < rankOf(known)) pods.set(`${name} ${numbers}`, target);
    }
  }
  return [...pods.values()];
}

/** A load balancer has the state of its best pod. */
function balancersOf({ metadata, spec, status }: Service, pods: readonly Health[]): Target[] {
  const isServing = pods.some((pod) => pod.isServing);
  const isTerminating = isServing && pods.every((pod) => rankOf(pod) > 0);
  return (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, hostname }) => {
    const host = ip ?? hostname;
    return host ? { name: `${metadata.name}.${host}`, host, ports: spec.ports ?? [], isServing, isTerminating } : [];
  });
}
