import { filtering, type Sliced, slice } from '../../shared/base/slices.ts';
import { TopN } from '../../shared/base/top-n.ts';
import type { SearchHit } from '../../shared/model/overview.ts';
import { lowerBound } from '../../shared/replicated/collections/sorted-keys.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import { isNodeInstance, nodeNameOf, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../shared/replicated/records.ts';
import { hideSecrets } from '../../shared/replicated/secrets.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import type { Row } from '../../state/registry/catalog/rows.ts';
import { type Block, type Label, type SearchIndex, sharedKinds, takingSearchIndex } from './search-index.ts';
import { environmentsOf } from './subject.ts';
import { stepsToCompare } from './substring-index.ts';
import { findingNeeds, inReportOrder } from './verdict/needs.ts';

const kinds: readonly SearchHit['kind'][] = ['service', ...sharedKinds, 'instance'];

/**
 * Searches the catalog for a text in slices, and returns the best hits first. It sees each instance as that instance is
 * when the search reaches it.
 */
export function* searching(catalog: ReadonlyCatalog, text: string, limit: number): Sliced<readonly SearchHit[]> {
  const index = yield* takingSearchIndex(catalog);
  const search = new TextSearch(catalog, text, limit);
  yield* search.inServices(yield* index.findingServices(catalog, text));
  yield* search.inLabels(yield* index.findingLabels(text));
  yield* search.inNames(yield* index.findingNamed(text));
  yield* search.inMissing(catalog.dependents.missing);
  if (!search.isFull) yield* search.inInstances(yield* index.findingBlocks(catalog, text), index);
  const hits: SearchHit[] = [];
  for (const hit of search.hits) {
    const isMissing = hit.kind === 'service' && !hit.status;
    hits.push(isMissing ? { ...hit, ...placedIn(yield* findingNeeds(catalog, hit.match, () => true)) } : hit);
  }
  return hits;
}

/** Returns the field `environments` of a hit, which most registries never need. */
function placedIn(labels: Iterable<Environment | undefined>): Pick<SearchHit, 'environments'> {
  const environments = inReportOrder(new Set(Array.from(labels, (each) => each ?? assumedEnvironment)));
  return environments.every((each) => each === assumedEnvironment) ? {} : { environments };
}

/** A case-insensitive substring search that keeps only the best hits. */
class TextSearch {
  readonly #catalog: ReadonlyCatalog;
  readonly #text: string;
  readonly #lowerCase: string;
  /**
   * True if the text looks like the start of a version, and must then match at the start. Otherwise `2.0` would also
   * find `1.2.0`, whose instances could fill the result.
   */
  readonly #beginsVersion: boolean;
  readonly #limit: number;
  readonly #step: number;
  readonly #instances = new Set<string>();
  readonly #hits: TopN<{ readonly rank: number; readonly hit: SearchHit }>;

  constructor(catalog: ReadonlyCatalog, text: string, limit: number) {
    this.#catalog = catalog;
    this.#text = text;
    this.#lowerCase = text.toLowerCase();
    this.#beginsVersion = /^\d+\./.test(text);
    this.#limit = limit;
    this.#hits = new TopN(
      limit,
      (one, other) => one.rank < other.rank || (one.rank === other.rank && one.hit.match < other.hit.match),
    );
    this.#step = stepsToCompare(text);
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

  /**
   * Finds the services that can be among the best hits: first those whose name begins with the text, and then the others.
   * @param names are sorted, and in lower case as all names of services
   */
  *inServices(names: readonly string[]): Sliced<void> {
    const text = this.#lowerCase;
    const first = lowerBound(names, text);
    const leading = names.slice(first, first + this.#limit).filter((name) => name.startsWith(text));
    const left = this.#limit - leading.length;
    const others = left > 0 ? yield* filtering(names, (name) => name.indexOf(text) > 0, left) : [];
    for (const name of leading.concat(others)) {
      const listed = this.#catalog.service(name);
      if (!listed) continue;
      const { status } = listed;
      this.#add({ kind: 'service', service: name, match: name, status, ...placedIn(environmentsOf(listed)) });
    }
  }

  /** Finds tags, owners and regions. */
  *inLabels(labels: readonly Label[]): Sliced<void> {
    for (const { kind, value: match, services, environments } of labels) {
      if (services > 0 && this.#isIn(match)) this.#add({ kind, match, services, ...placedIn(environments.keys()) });
      if (slice.isOver(this.#step)) yield;
    }
  }

  /** Finds the instances with exactly this id, and nodes. */
  *inNames(blocks: readonly Block[]): Sliced<void> {
    for (const { service, ids } of blocks) {
      if (slice.isOver()) yield;
      const named = ids.includes(this.#text) && this.#catalog.find(service, this.#text);
      if (named) this.#addInstance(named);
      if (standsForNodes(service)) yield* this.#inNodes(service, ids);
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
  *inInstances(blocks: Iterable<Block>, index: SearchIndex): Sliced<void> {
    const pattern = new RegExp(RegExp.escape(this.#text), 'iu');
    const mayMatch = ({ registration }: Row): boolean =>
      pattern.test(registration.id) || pattern.test(registration.version) || registration.mayHaveAddressWith(pattern);
    for (const block of blocks) {
      if (slice.isOver(this.#step)) yield;
      for (const id of index.mayContain(block, this.#text) ? block.ids : []) {
        const row = id !== this.#text && this.#catalog.headerOf(block.service, id);
        if (row && mayMatch(row)) this.#addInstance(instanceOf(row));
        if (this.isFull) return;
        if (slice.isOver(this.#step)) yield;
      }
    }
  }

  /** The hit for a node is its own instance, with the node's name as the match. */
  *#inNodes(service: string, ids: readonly string[]): Sliced<void> {
    for (const id of ids) {
      const instance = this.#catalog.find(service, id);
      const match = instance && nodeNameOf(instance.registration);
      if (instance && match !== undefined && this.#isIn(match))
        this.#add({ kind: 'instance', service, instance: id, match, status: instance.status });
      if (slice.isOver(this.#step)) yield;
    }
  }

  #addInstance(instance: Instance): void {
    if (isNodeInstance(instance.registration)) return;
    const { name: service, id, metadata } = instance.registration;
    const match = this.#textOf(instance);
    if (match === undefined) return;
    const { status } = instance;
    this.#add({ kind: 'instance', service, instance: id, match, status, ...placedIn([metadata.environment]) });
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
    const key = hit.instance && `${hit.service}/${hit.instance}`;
    if (key && this.#instances.has(key)) return;
    if (key) this.#instances.add(key);
    this.#hits.take({ rank: this.#rankOf(hit), hit });
  }

  #rankOf({ kind, match }: SearchHit): number {
    const text = match.toLowerCase();
    if (text === this.#lowerCase) return kinds.indexOf(kind);
    return kinds.length + 2 * kinds.indexOf(kind) + (text.startsWith(this.#lowerCase) ? 0 : 1);
  }
}
