import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import { TopN } from '../../shared/base/top-n.ts';
import type { SearchHit } from '../../shared/model/overview.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import { isNodeInstance, nodeNameOf, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import { hideSecrets } from '../../shared/replicated/secrets.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';

/**
 * Above this length, a search text counts as expensive. A substring search can take time in proportion to the product
 * of both lengths, which is a millisecond for 10 KB.
 */
const longText = 32;

/** The kinds of hit whose value several services can share. */
const sharedKinds = ['tag', 'owner', 'region'] as const;

/** The hit for each such value, which counts its services. */
type SharedHits = Map<string, SearchHit>;

const kinds: readonly SearchHit['kind'][] = ['service', ...sharedKinds, 'instance'];

/**
 * Searches the catalog for a text in slices, and returns the best hits first. It sees each service as that service is
 * when the search reaches it.
 */
export function* searching(catalog: ReadonlyCatalog, text: string, limit: number): Sliced<readonly SearchHit[]> {
  const search = new TextSearch(text, limit);
  yield* search.inServices(servicesOf(catalog));
  yield* search.inMissing(catalog.dependents.missing);
  if (!search.isFull) yield* search.inInstances(servicesOf(catalog));
  return search.hits;
}

/** Iterates over the services by name. The iteration stays valid if the catalog changes between two steps. */
function* servicesOf(catalog: ReadonlyCatalog): Iterable<ListedService> {
  for (const name of [...catalog.names]) {
    const service = catalog.service(name);
    if (service) yield service;
  }
}

/** A case-insensitive substring search that keeps only the best hits. */
class TextSearch {
  readonly #text: string;
  readonly #lowerCase: string;
  /**
   * True if the text looks like the start of a version, and must then match at the start. Otherwise `2.0` would also
   * find `1.2.0`, whose instances could fill the result.
   */
  readonly #beginsVersion: boolean;
  readonly #limit: number;
  readonly #step: number;
  readonly #hits: TopN<{ readonly rank: number; readonly hit: SearchHit }>;

  constructor(text: string, limit: number) {
    this.#text = text;
    this.#lowerCase = text.toLowerCase();
    this.#beginsVersion = /^\d+\./.test(text);
    this.#limit = limit;
    this.#hits = new TopN(
      limit,
      (one, other) => one.rank < other.rank || (one.rank === other.rank && one.hit.match < other.hit.match),
    );
    this.#step = text.length > longText ? longStep : 1;
  }

  /**
   * The hits, with the best first: exact matches, then services, tags, owners, regions and instances. Within each kind,
   * values that begin with the text come first.
   */
  get hits(): readonly SearchHit[] {
    return this.#hits.items.map(({ hit }) => hit);
  }

  get isFull(): boolean {
    return this.#hits.total >= this.#limit;
  }

  /** Finds services, tags, owners, regions, nodes, and instances with exactly this id. */
  *inServices(services: Iterable<ListedService>): Sliced<void> {
    const shared: SharedHits = new Map();
    for (const service of services) {
      const { name } = service;
      if (this.#isIn(name)) this.#add({ kind: 'service', service: name, match: name, status: service.status });
      const named = service.find(this.#text);
      if (named) this.#addInstance(named);
      if (standsForNodes(name)) yield* this.#inNodes(service);
      if (slice.isOver()) yield;
      yield* this.#inSharedValues(service, shared);
    }
    for (const hit of shared.values()) {
      this.#add(hit);
      if (slice.isOver()) yield;
    }
  }

  *#inSharedValues(service: ListedService, shared: SharedHits): Sliced<void> {
    for (const kind of sharedKinds) {
      for (const match of service.valuesOf(kind)) {
        if (slice.isOver(this.#step)) yield;
        if (!this.#isIn(match)) continue;
        const key = `${kind} ${match}`;
        shared.set(key, { kind, match, services: (shared.get(key)?.services ?? 0) + 1 });
      }
    }
  }

  /** Finds services that other services depend on but that have no instance. Their hits have no status. */
  *inMissing(services: Iterable<string>): Sliced<void> {
    for (const service of services) {
      if (this.#isIn(service)) this.#add({ kind: 'service', service, match: service });
      if (slice.isOver()) yield;
    }
  }

  /** Fills the result up to its limit with instances whose id, address or version contains the text. */
  *inInstances(services: Iterable<ListedService>): Sliced<void> {
    const pattern = new RegExp(this.#text.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&'), 'iu');
    for (const service of services) {
      for (const registration of service.sortedRegistrations()) {
        const { id, version } = registration;
        const mayMatch = pattern.test(id) || pattern.test(version) || registration.mayHaveAddressWith(pattern);
        const instance = mayMatch && id !== this.#text && service.find(id);
        if (instance) this.#addInstance(instance);
        if (this.isFull) return;
        if (slice.isOver(this.#step)) yield;
      }
    }
  }

  /** The hit for a node is its own instance, with the node's name as the match. */
  *#inNodes(agents: ListedService): Sliced<void> {
    for (const instance of agents.instances()) {
      const { registration, status } = instance;
      const match = nodeNameOf(registration);
      if (match !== undefined && this.#isIn(match))
        this.#add({ kind: 'instance', service: agents.name, instance: registration.id, match, status });
      if (slice.isOver(this.#step)) yield;
    }
  }

  #addInstance(instance: Instance): void {
    if (isNodeInstance(instance.registration)) return;
    const { name: service, id } = instance.registration;
    const match = this.#textOf(instance);
    if (match !== undefined) this.#add({ kind: 'instance', service, instance: id, match, status: instance.status });
  }

  #textOf({ registration: { id, interfaces, version } }: Instance): string | undefined {
    if (this.#isIn(id)) return id;
    for (const type in interfaces) {
      const address = hideSecrets(interfaces[type] ?? '');
      if (this.#isIn(address)) return address;
    }
    const isInVersion = this.#beginsVersion ? version.toLowerCase().startsWith(this.#lowerCase) : this.#isIn(version);
    return isInVersion ? version : undefined;
  }

  #isIn(value: string): boolean {
    return value.toLowerCase().includes(this.#lowerCase);
  }

  #add(hit: SearchHit): void {
    this.#hits.take({ rank: this.#rankOf(hit), hit });
  }

  #rankOf({ kind, match }: SearchHit): number {
    const text = match.toLowerCase();
    if (text === this.#lowerCase) return kinds.indexOf(kind);
    return kinds.length + 2 * kinds.indexOf(kind) + (text.startsWith(this.#lowerCase) ? 0 : 1);
  }
}
