import type { Row, RowReader } from './rows.ts';
import { Sites } from './sites.ts';
import { ValueCounts } from './value-counts.ts';

/** A smaller service builds an index again for each reader, which saves the memory. */
export const minRowsToKeepIndexes = 8;

const spellingOf = ({ registration }: Row): string => registration.consulName ?? registration.name;

/** The indexes of one service that its first reader builds, so that a start need not. Each change then updates them. */
export class LazyIndexes {
  readonly #rows: RowReader;
  readonly #slots: ReadonlyMap<string, number>;
  #spellings: ValueCounts | undefined;
  #sites: Sites | undefined;

  /** @param slots the service's own map, which always has its present rows */
  constructor(rows: RowReader, slots: ReadonlyMap<string, number>) {
    this.#rows = rows;
    this.#slots = slots;
  }

  spellings(): readonly string[] {
    const counts = this.#spellings ?? new ValueCounts();
    if (!this.#spellings) for (const slot of this.#slots.values()) counts.change([spellingOf(this.#rows.at(slot))], 1);
    if (this.#slots.size >= minRowsToKeepIndexes) this.#spellings = counts;
    return [...counts.all()];
  }

  sites(): Sites {
    const sites = this.#sites ?? new Sites(this.#rows, this.#slots.values());
    if (this.#slots.size >= minRowsToKeepIndexes) this.#sites = sites;
    return sites;
  }

  add(row: Row, slot: number): void {
    this.#spellings?.change([spellingOf(row)], 1);
    this.#sites?.add(row, slot);
  }

  replace(before: Row, after: Row, slot: number): void {
    if (before.registration !== after.registration) {
      this.remove(before, slot);
      this.add(after, slot);
    } else if (before.maintenance !== after.maintenance) this.#sites?.drainChanged(before, after, slot);
  }

  remove(row: Row, slot: number): void {
    this.#spellings?.change([spellingOf(row)], -1);
    this.#sites?.remove(row, slot);
  }
}
