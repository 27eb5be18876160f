import { type Sliced, slice } from '../../shared/base/slices.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';

/**
 * Derives the entry of a service again. Two calls never overlap, and each runs to its end.
 * @param service is `undefined` if the service has left the catalog
 * @returns `undefined` if the service needs no entry
 */
type Deriving<Entry> = (
  name: string,
  service: ListedService | undefined,
  before: Entry | undefined,
) => Sliced<Entry | undefined>;

/** A catalog reports each change only once, so the table that asks passes the changes on to the other tables. */
const tablesOf = new WeakMap<ReadonlyCatalog, Set<Pick<ServiceTable<unknown>, 'outdate'>>>();

/**
 * Keeps an entry that is derived from each service of a catalog. A write does no work for the table: its readers call
 * `following`, which derives only the entries of the services that have changed since the last call.
 */
export class ServiceTable<Entry> {
  readonly #entries = new Map<string, Entry | undefined>();
  readonly #outdated = new Set<string>();
  readonly #deriving: Deriving<Entry>;
  /** Several readers can be interleaved, and each can be abandoned. So whoever comes next continues this work. */
  #running: Sliced<void> | undefined;

  constructor(deriving: Deriving<Entry>) {
    this.#deriving = deriving;
  }

  get(name: string): Entry | undefined {
    return this.#entries.get(name);
  }

  /** Brings the table up to date with at least the changes that were applied before the call. */
  *following(catalog: ReadonlyCatalog): Sliced<void> {
    const tables = tablesOf.get(catalog) ?? new Set();
    tablesOf.set(catalog, tables);
    const changed = catalog.takeChanged();
    for (const table of tables) table.outdate(catalog, changed);
    if (!tables.has(this)) this.outdate(catalog);
    tables.add(this);
    // The removed services come first, because they make room in an index whose memory is limited.
    const removed = [...this.#outdated].filter((name) => !catalog.has(name));
    for (const name of [...removed, ...this.#outdated]) {
      if (slice.isOver()) yield;
      yield* this.#finishing();
      if (this.#outdated.delete(name)) this.#running = this.#updating(name, catalog);
    }
    yield* this.#finishing();
  }

  /** @param names the services that have changed, by default all */
  outdate(catalog: ReadonlyCatalog, names: Iterable<string> = this.#allNames(catalog)): void {
    for (const name of names) {
      // The names of short-lived services must not pile up while nobody reads the table.
      if (catalog.has(name) || this.#entries.has(name)) this.#outdated.add(name);
      else this.#outdated.delete(name);
    }
  }

  #allNames(catalog: ReadonlyCatalog): string[] {
    return [...catalog.names, ...this.#entries.keys(), ...this.#outdated];
  }

  *#finishing(): Sliced<void> {
    while (this.#running) {
      if (this.#running.next().done) this.#running = undefined;
      else yield;
    }
  }

  *#updating(name: string, catalog: ReadonlyCatalog): Sliced<void> {
    const before = this.#entries.get(name);
    // The key makes `outdate` notice if a new service leaves during a pause.
    this.#entries.set(name, before);
    const entry = yield* this.#deriving(name, catalog.service(name), before);
    if (entry === undefined) this.#entries.delete(name);
    else this.#entries.set(name, entry);
  }
}
