import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';
import type { RowReader } from './rows.ts';

/** A removal rebuilds the sorted list only once the outdated items reach both this number and this share of the service. */
const sweepFrom = 64;
const sweepShare = 1 / 8;

/** Finds the rows of one service by their ids, and sorts them by id when a reader asks for that. */
export class IdOrder {
  readonly #rows: RowReader;
  readonly #slots = new Map<string, number>();
  /** The slots sorted by id, as of the last rebuild. */
  #order: readonly number[] = [];
  /** The ids that were added, and the slots that were removed, since the last rebuild. */
  #added: string[] = [];
  #removed: Set<number> | null = null;

  constructor(rows: RowReader) {
    this.#rows = rows;
  }

  /** The slots by their ids, in the order of their leases. */
  get slots(): ReadonlyMap<string, number> {
    return this.#slots;
  }

  get isSorted(): boolean {
    return this.#added.length === 0 && !this.#removed;
  }

  add(id: string, slot: number): void {
    this.#slots.set(id, slot);
    this.#added.push(id);
  }

  remove(id: string, slot: number): void {
    this.#slots.delete(id);
    this.#removed = (this.#removed ?? new Set<number>()).add(slot);
    const { size } = this.#slots;
    if (this.#order.length + this.#added.length - size >= Math.max(sweepFrom, size * sweepShare)) this.sorted();
  }

  /**
   * Returns the slots sorted by id, in an array that never changes. The new rows are merged in, because sorting all rows
   * of a large service again would block the event loop.
   */
  sorted(): readonly number[] {
    if (this.isSorted) return this.#order;
    const removed = this.#removed;
    const before = removed ? this.#order.filter((slot) => !removed.has(slot)) : this.#order;
    const order: number[] = [];
    let taken = 0;
    for (const id of this.#added.sort()) {
      const slot = this.#slots.get(id);
      // The id was removed after it was added, or it occurs twice in `#added`.
      if (slot === undefined || slot === order.at(-1)) continue;
      const place = lowerBound(before, id, (each) => this.#rows.registrationAt(each).id);
      while (taken < place) order.push(before[taken++] as number);
      order.push(slot);
    }
    [this.#order, this.#added, this.#removed] = [order.concat(before.slice(taken)), [], null];
    return this.#order;
  }
}
