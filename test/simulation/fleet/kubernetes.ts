import { SourceHolder } from '../../../src/sync/holder/source-holder.ts';
import { type ExportedService, exportedInstances } from '../../../src/sync/kubernetes/exported-instances.ts';
import { labels, type SliceEndpoint } from '../../../src/sync/kubernetes/objects.ts';
import { service as serviceObject, slice } from '../../sync/kubernetes/objects.ts';
import type { SimulatedProcess } from '../process.ts';
import type { Service } from './day.ts';
import type { Fleet } from './fleet.ts';
import { probeOnHost } from './probes.ts';
import type { Place } from './truth.ts';

const source = 'k8s';
const namespace = 'shop';
const syncEveryMs = 1_000;

/** A deleted pod is listed as terminating for this time, and for as long as its node is off and cannot confirm the end. */
const terminationMs = 3_000;

/** Kubernetes takes the pods of a node for not ready when it has missed that node's heartbeats for this time. */
const nodeGraceMs = 8_000;

interface Pod {
  readonly name: string;
  readonly address: string;
  readonly place: Place;
  deletedMs: number;
  isServing: boolean;
  hasEnded?: boolean;
}

/** The pods of the fleet. The production code of the sync turns their EndpointSlices into a source. */
export class Kubernetes {
  readonly #fleet: Fleet;
  readonly #pods: Pod[] = [];
  #sync: SimulatedProcess | undefined;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  startSync(): void {
    const services = this.#fleet.day.services.filter(({ health }) => health === 'pods');
    if (services.length === 0) return;
    const { client, process } = this.#fleet.desk.spawn();
    this.#sync = process;
    const holder = new SourceHolder(client.calls, { name: source, kind: 'kubernetes' });
    const instancesOf = (each: Service) => exportedInstances(source, each.name, [this.#exported(each)]).instances;
    this.#fleet.every(syncEveryMs, () => process.run(() => holder.set(services.flatMap(instancesOf))));
  }

  hangSync(forMs: number): void {
    this.#sync?.pause();
    this.#fleet.world.after(forMs, () => this.#sync?.resume());
  }

  /**
   * A process that has crashed starts again in its pod. After a deletion, the next pod has a new name and a new address.
   * @returns the id of the pod in the registry
   */
  run(place: Place): string {
    return `${source}-${namespace}-${(this.#podOf(place) ?? this.#create(place)).name}`;
  }

  delete(place: Place): void {
    const pod = this.#podOf(place);
    if (pod) pod.deletedMs = this.#fleet.truth.nowMs;
  }

  /** Returns whether a pod of the place has been deleted, and was still listed at this time or later. */
  hasDeleted(place: Place, atMs = 0): boolean {
    return this.#pods.some(
      (pod) => pod.place === place && pod.deletedMs < Infinity && pod.deletedMs + terminationMs + syncEveryMs >= atMs,
    );
  }

  #podOf(place: Place): Pod | undefined {
    return this.#pods.find((pod) => pod.place === place && pod.deletedMs === Infinity);
  }

  #create(place: Place): Pod {
    const { addresses, nowMs } = this.#fleet.truth;
    const number = this.#pods.length + 1;
    const name = `${place.service.name}-${place.host}-${number}`;
    const pod = { name, address: `10.1.0.${number}`, place, deletedMs: Infinity, isServing: false };
    addresses.set(pod.address, { host: place.host, fromMs: nowMs, untilMs: Infinity });
    this.#pods.push(pod);
    return pod;
  }

  #exported(service: Service): ExportedService {
    const { name, environment, port } = service;
    const endpoints = this.#pods.flatMap((pod) => (pod.place.service === service ? this.#observe(pod) : []));
    const ports = [{ name: 'grpc', port, protocol: 'TCP' }];
    const given = { [labels.export]: name, ...(environment && { [labels.environment]: environment }) };
    return { service: serviceObject(name, given, { ports }, namespace), slices: [slice(name, endpoints, { ports })] };
  }

  /** The deletion of a pod shows before its probe fails. */
  #observe(pod: Pod): SliceEndpoint[] {
    const { name, address, place, deletedMs } = pod;
    const deletedForMs = this.#fleet.truth.nowMs - deletedMs;
    pod.hasEnded ||= deletedForMs > terminationMs && !place.has('power');
    if (pod.hasEnded) return [];
    const terminating = deletedForMs >= 0;
    const cutForMs = this.#fleet.truth.nowMs - place.unbrokenSinceMs(['cut']);
    if (terminating) pod.isServing &&= deletedForMs <= syncEveryMs;
    else pod.isServing = probeOnHost(place).result.status !== 'critical' && cutForMs < nodeGraceMs;
    const conditions = { ready: pod.isServing && !terminating, serving: pod.isServing, terminating };
    return [{ addresses: [address], conditions, targetRef: { name }, nodeName: place.host }];
  }
}
