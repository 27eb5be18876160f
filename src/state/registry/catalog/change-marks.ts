/**
 * Records which rows have changed, for any number of readers. A change only overwrites a number, so the cost of a write
 * and the memory depend neither on the readers nor on how far they are behind.
 */

/** A search skips a block of this many items if none of them has changed. */
const itemsPerBlock = 256;

/** All marks of a process come from one counter, so a mark of one catalog is never taken for a mark of its successor. */
let lastMark = 0;

/** Returns the mark that `since` takes to find the changes from now on. */
export const presentMark = (): number => lastMark;

/** Keeps the mark of the last change of each item. Items are small numbers, such as the slots of rows. */
export class ChangeMarks {
  /** The mark of the items that have not changed since this object was created. */
  readonly first = ++lastMark;
  #last = this.first;
  #ofItems: Float64Array = new Float64Array(0);
  #ofBlocks: Float64Array = new Float64Array(0);

  /** The mark of the latest change. */
  get last(): number {
    return this.#last;
  }

  note(item: number): void {
    const block = Math.floor(item / itemsPerBlock);
    if (block >= this.#ofBlocks.length) this.#grow(block + 1 + (block >> 2));
    this.#last = ++lastMark;
    this.#ofItems[item] = this.#last;
    this.#ofBlocks[block] = this.#last;
  }

  of(item: number): number {
    return this.#ofItems[item] || this.first;
  }

  /** Returns the items that `note` has got after a mark, in ascending order. */
  since(mark: number): number[] {
    const items: number[] = [];
    for (let block = 0; block < this.#ofBlocks.length; block++) {
      if ((this.#ofBlocks[block] as number) <= mark) continue;
      for (let item = block * itemsPerBlock; item < (block + 1) * itemsPerBlock; item++)
        if ((this.#ofItems[item] as number) > mark) items.push(item);
    }
    return items;
  }

  #grow(blocks: number): void {
    const [ofItems, ofBlocks] = [new Float64Array(blocks * itemsPerBlock), new Float64Array(blocks)];
    ofItems.set(this.#ofItems);
    ofBlocks.set(this.#ofBlocks);
    [this.#ofItems, this.#ofBlocks] = [ofItems, ofBlocks];
  }
}

/** The changes of the rows of one table, by slot. Both lists have the rows that were added or removed. */
export class RowChanges {
  /** The changes that took a revision, which are all that a read can show apart from heartbeats. */
  readonly all = new ChangeMarks();
  readonly registrations = new ChangeMarks();

  note(slot: number, isOfRegistration: boolean): void {
    this.all.note(slot);
    if (isOfRegistration) this.registrations.note(slot);
  }
}
