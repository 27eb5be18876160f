/**
 * Knows where a search of the catalog can have hits. The first search builds the index, and each later search updates it for
 * the services that have changed. The index only narrows the search: `search.ts` decides what matches.
 */

import { append } from '../../shared/base/groups.ts';
import { processBudget } from '../../shared/base/runtime/memory-budget.ts';
import { longStep, type Sliced, slice, sorting } from '../../shared/base/slices.ts';
import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import { nodeNameOf, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../shared/replicated/records.ts';
import { hideSecrets } from '../../shared/replicated/secrets.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import type { Row } from '../../state/registry/catalog/rows.ts';
import { valuesIn } from '../../state/registry/catalog/service-values.ts';
import { ServiceTable } from './service-table.ts';
import { SubstringIndex } from './substring-index.ts';

/** The kinds of hit whose value several services can share. */
export const sharedKinds = ['tag', 'owner', 'region'] as const;

/** A tag, an owner or a region, with the number of its services. */
export interface Label {
  readonly kind: (typeof sharedKinds)[number];
  readonly value: string;
  services: number;
  /** The number of its services in each environment. */
  readonly environments: Map<Environment, number>;
}

/** The labels of one service, each with the environments in which the service has it. */
type Labels = ReadonlyMap<Label, readonly Environment[]>;

/** Instances of one service whose ids follow each other. They share one text, which saves most of the index's memory. */
export interface Block {
  readonly service: string;
  readonly ids: readonly string[];
  /** The highest revision of the instances. Each change of one of them raises it. */
  revision: number;
}

/** The hash of an id decides whether a block ends with it, so a new instance changes no block but its own. */
const blockSizes = { usual: 16, most: 32 } as const;

/** It stands on both sides of an id in the text of a block, so that a search can ask for a whole id. */
const idMark = '\t';

interface Indexed {
  readonly labels: Labels;
  readonly blocks: readonly Block[];
}

const noLabels: Labels = new Map();
const indexes = new WeakMap<ReadonlyCatalog, SearchIndex>();

/** Returns the index of a catalog, with at least the changes that were applied before the call. */
export function* takingSearchIndex(catalog: ReadonlyCatalog): Sliced<SearchIndex> {
  const index = indexes.get(catalog) ?? new SearchIndex();
  indexes.set(catalog, index);
  yield* index.following(catalog);
  return index;
}

export class SearchIndex {
  readonly #services = new ServiceTable<Indexed>((name, service, before) => this.#indexing(name, service, before));
  readonly #names = new SubstringIndex<string>(processBudget.searchIndex);
  readonly #labelsByKey = new Map<string, Label>();
  readonly #labels = new SubstringIndex<Label>(processBudget.searchIndex);
  readonly #instances = new SubstringIndex<Block>(processBudget.searchIndex);
  /** The blocks of the service that stands for the nodes. */
  readonly #nodes = new SubstringIndex<Block>(processBudget.searchIndex);

  following(catalog: ReadonlyCatalog): Sliced<void> {
    return this.#services.following(catalog);
  }

  /** Returns the sorted names of the services that can contain the text. */
  *findingServices(catalog: ReadonlyCatalog, text: string): Sliced<readonly string[]> {
    if (yield* this.#names.findingIsCommon(text)) return [...catalog.names];
    return yield* sorting(yield* this.#names.finding(text), (one, other) => (one < other ? -1 : 1));
  }

  findingLabels(text: string): Sliced<Label[]> {
    return this.#labels.finding(text);
  }

  /** Finds the blocks that can have an instance with exactly this id, or a node whose name contains the text. */
  *findingNamed(text: string): Sliced<readonly Block[]> {
    const withId = yield* this.#instances.finding(idMark + text + idMark);
    return yield* sorting(withId.concat(yield* this.#nodes.finding(text)), byServiceAndId);
  }

  /** Returns, by service and id, the blocks in which an id, an address or a version can contain the text. */
  *findingBlocks(catalog: ReadonlyCatalog, text: string): Sliced<Iterable<Block>> {
    if (yield* this.#instances.findingIsCommon(text)) return this.#listBlocks([...catalog.names]);
    const blocks = yield* this.#instances.finding(text);
    return yield* sorting(blocks.concat(yield* this.#nodes.finding(text)), byServiceAndId);
  }

  mayContain(block: Block, text: string): boolean {
    return this.#indexOf(block.service).mayContain(block, text);
  }

  *#listBlocks(services: readonly string[]): Iterable<Block> {
    for (const name of services) yield* this.#services.get(name)?.blocks ?? [];
  }

  #indexOf(service: string): SubstringIndex<Block> {
    return standsForNodes(service) ? this.#nodes : this.#instances;
  }

  *#indexing(
    name: string,
    service: ListedService | undefined,
    before: Indexed | undefined,
  ): Sliced<Indexed | undefined> {
    if (service) this.#names.set(name, [name]);
    else this.#names.delete(name);
    const blocks = yield* this.#indexingBlocks(name, service?.sortedHeaders() ?? [], before?.blocks ?? []);
    const labels = yield* this.#indexingLabels(service, before?.labels ?? noLabels);
    return service && { labels, blocks };
  }

  *#indexingLabels(service: ListedService | undefined, before: Labels): Sliced<Labels> {
    const labels = new Map<Label, Environment[]>();
    for (const [kind, value, environment] of service ? listLabels(service) : []) {
      if (slice.isOver()) yield;
      const label = this.#labelsByKey.get(`${kind} ${value}`) ?? { kind, value, services: 0, environments: new Map() };
      if (!labels.has(label) && !before.has(label)) this.#count(label, 1);
      if (labels.get(label)?.includes(environment)) continue;
      append(labels, label, environment);
      countIn(label, environment, 1);
    }
    for (const [label, environments] of before) {
      if (slice.isOver()) yield;
      for (const environment of environments) countIn(label, environment, -1);
      if (!labels.has(label)) this.#count(label, -1);
    }
    return labels.size > 0 ? labels : noLabels;
  }

  #count(label: Label, change: 1 | -1): void {
    const key = `${label.kind} ${label.value}`;
    if (label.services === 0) {
      this.#labelsByKey.set(key, label);
      this.#labels.set(label, [label.value]);
    }
    label.services += change;
    if (label.services > 0) return;
    this.#labelsByKey.delete(key);
    this.#labels.delete(label);
  }

  *#indexingBlocks(service: string, rows: Iterable<Row>, before: readonly Block[]): Sliced<Block[]> {
    const index = this.#indexOf(service);
    const obsolete = new Map(before.map((block) => [block.ids[0], block]));
    const blocks: Block[] = [];
    for (const own of inBlocks(rows)) {
      if (slice.isOver(own.length)) yield;
      const ids = own.map(({ registration }) => registration.id);
      const revision = Math.max(...own.map((row) => row.revision));
      const known = obsolete.get(ids[0]);
      const isKept = known?.ids.length === ids.length && known.ids.every((id, at) => id === ids[at]);
      const block = isKept ? known : { service, ids, revision: -1 };
      if (isKept) obsolete.delete(ids[0]);
      if (block.revision !== revision) index.set(block, yield* listingTexts(own));
      block.revision = revision;
      blocks.push(block);
    }
    // The old blocks go last, so that a search during a pause misses no instance. It may see an instance twice.
    for (const block of obsolete.values()) {
      if (slice.isOver()) yield;
      index.delete(block);
    }
    return blocks;
  }
}

function* listLabels(service: ListedService): Iterable<readonly [Label['kind'], string, Environment]> {
  for (const profile of service.profiles())
    for (const kind of sharedKinds)
      for (const value of valuesIn[kind](profile))
        yield [kind, value, profile.metadata.environment ?? assumedEnvironment];
}

function countIn({ environments }: Label, environment: Environment, change: 1 | -1): void {
  const services = (environments.get(environment) ?? 0) + change;
  if (services > 0) environments.set(environment, services);
  else environments.delete(environment);
}

function* inBlocks(rows: Iterable<Row>): Iterable<Row[]> {
  const block: Row[] = [];
  for (const row of rows) {
    const isFull = block.push(row) === blockSizes.most;
    if (isFull || hashOfText(row.registration.id) % blockSizes.usual === 0) yield block.splice(0);
  }
  if (block.length > 0) yield block;
}

/** A node is found only by its name. The index has no secret of an address, as no search may find one. */
function* listingTexts(rows: readonly Row[]): Sliced<string[]> {
  const texts: string[] = [];
  for (const { registration } of rows) {
    const { name, id, version } = registration;
    const node = standsForNodes(name) ? nodeNameOf(registration.locate()) : undefined;
    if (node !== undefined) texts.push(`${node}\n`);
    else texts.push(idMark, id, idMark, version, ...registration.addresses().map((each) => `\n${hideSecrets(each)}`));
    if (slice.isOver(longStep / 4)) yield;
  }
  return texts;
}

function byServiceAndId(one: Block, other: Block): number {
  if (one.service !== other.service) return one.service < other.service ? -1 : 1;
  return (one.ids[0] ?? '') < (other.ids[0] ?? '') ? -1 : 1;
}
