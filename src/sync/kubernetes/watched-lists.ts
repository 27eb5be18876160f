import type { Facilities } from '../../client/calls/facilities.ts';
import type { OriginContext } from '../origin.ts';
import type { OriginError } from '../origin-error.ts';
import type { Reading } from '../readings.ts';
import type { KubernetesApi } from './kubernetes-api.ts';
import type { EndpointSlice, Service } from './objects.ts';
import { WatchedList } from './watched-list.ts';

export interface ListsListener {
  onService(before: Service | undefined, after: Service | undefined): void;
  onSlice(before: EndpointSlice | undefined, after: EndpointSlice | undefined): void;
  /** A namespace of either direction of the sync has become current, or has failed. */
  onState(): void;
}

/** The selected Services and EndpointSlices of one namespace. */
export class WatchedNamespace {
  /** `null` stands for all namespaces. */
  readonly name: string | null;
  readonly services: WatchedList<Service>;
  readonly slices: WatchedList<EndpointSlice>;
  /** Whether both lists have been complete. Before that, their objects must not be used. */
  hasBeenCurrent = false;

  constructor(name: string | null, services: WatchedList<Service>, slices: WatchedList<EndpointSlice>) {
    this.name = name;
    this.services = services;
    this.slices = slices;
  }

  /** Whether both lists are complete, and both watches work. */
  get isCurrent(): boolean {
    return this.services.isCurrent && this.slices.isCurrent;
  }

  get failures(): OriginError[] {
    return [this.services.failure, this.slices.failure].filter((failure) => failure !== null);
  }

  /** A failure that only the user can remove. */
  get refusal(): OriginError | undefined {
    return this.failures.find(({ canPass }) => !canPass);
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.services.run(signal), this.slices.run(signal)]);
  }
}

type Context = Pick<OriginContext, 'facilities' | 'readings' | 'log'>;

/**
 * Holds the watches of the export and of the import, and decides whether the cluster responds. Each namespace fails on its own, because
 * a deleted namespace takes its Role with it, and Kubernetes then refuses all its requests.
 */
export class WatchedLists {
  readonly facilities: Facilities;
  readonly #api: Pick<KubernetesApi, 'list' | 'watch'>;
  readonly #context: Context;
  /** This reading stands for the whole cluster. Each list is only a part. */
  readonly #cluster: Reading;
  readonly #namespaces: WatchedNamespace[] = [];
  readonly #failed = new Set<WatchedNamespace>();
  readonly #listeners: ListsListener[] = [];

  constructor(api: Pick<KubernetesApi, 'list' | 'watch'>, context: Context) {
    this.#api = api;
    this.#context = context;
    this.#cluster = context.readings.add();
    this.facilities = context.facilities;
  }

  /** Whether the sync can work: at least one namespace is current, and so is a watch of all namespaces. */
  get responds(): boolean {
    const all = this.#namespaces;
    return all.some(({ isCurrent }) => isCurrent) && all.every(({ name, isCurrent }) => name !== null || isCurrent);
  }

  /**
   * Adds the watches of one direction. The `run` of a returned namespace throws an OriginError if the sync cannot start
   * for a reason that only the user can remove. The caller must then abort the signal.
   */
  add(
    names: readonly (string | null)[],
    selectors: { readonly services: string; readonly slices: string },
    listener: ListsListener,
  ): readonly WatchedNamespace[] {
    const added = names.map((namespace) => {
      const onState = () => this.#onState(watched);
      const services = { resource: 'services', namespace, labelSelector: selectors.services } as const;
      const slices = { resource: 'endpointslices', namespace, labelSelector: selectors.slices } as const;
      const watched: WatchedNamespace = new WatchedNamespace(
        namespace,
        new WatchedList(this.#api, services, { onChange: listener.onService, onState }, this.#context),
        new WatchedList(this.#api, slices, { onChange: listener.onSlice, onState }, this.#context),
      );
      return watched;
    });
    this.#namespaces.push(...added);
    this.#listeners.push(listener);
    return added;
  }

  #onState(changed: WatchedNamespace): void {
    changed.hasBeenCurrent ||= changed.isCurrent;
    const isRefused = ({ hasBeenCurrent, refusal }: WatchedNamespace) => !hasBeenCurrent && refusal !== undefined;
    if (isRefused(changed) && (changed.name === null || this.#namespaces.every(isRefused))) throw changed.refusal;
    if (this.responds) this.#cluster.succeeded();
    else this.#cluster.lapsed();
    if (changed.failures.length > 0) this.#failed.add(changed);
    if (changed.isCurrent && this.#failed.delete(changed)) {
      this.#context.log.info(
        `Kubernetes responds again${changed.name === null ? '' : ` for the namespace ${changed.name}`}`,
      );
    }
    for (const listener of this.#listeners) listener.onState();
  }
}
