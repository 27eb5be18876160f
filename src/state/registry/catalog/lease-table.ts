const leasesPerBlock = 64;

/** An item of a block is one small integer with the slot of a row and the position of its lease id in the block. */
const slotIn = (item: number): number => Math.floor(item / leasesPerBlock);
const offsetIn = (item: number): number => item % leasesPerBlock;

/**
 * Finds the slot of a lease, and lists the slots by ascending lease id. The leases are in blocks, because a single map of a
 * million entries would block the event loop whenever it grows. Only the last block changes in place.
 */
export class LeaseTable {
  readonly #blocks = new Map<number, number[]>();
  /** The first lease id. Keys are offsets from it, because a map finds small integers several times faster. */
  #first: number | undefined;
  #last = Number.NEGATIVE_INFINITY;

  slotOf(leaseId: number): number | undefined {
    const key = leaseId - (this.#first ?? 0);
    const block = this.#blocks.get(blockOf(key));
    if (!block) return undefined;
    const offset = key - blockOf(key) * leasesPerBlock;
    // In a block without gaps, the first guess is right.
    for (let at = Math.min(offset, block.length - 1); at >= 0; at--) {
      const item = block[at] as number;
      if (offsetIn(item) === offset) return slotIn(item);
    }
    return undefined;
  }

  /** @throws Error unless the lease ids ascend. Otherwise `slotOf` would miss leases, and no member could load the snapshot. */
  add(leaseId: number, slot: number): void {
    if (leaseId <= this.#last) throw new Error(`Lease ${leaseId} is added after lease ${this.#last}.`);
    this.#last = leaseId;
    this.#first ??= leaseId;
    const key = leaseId - this.#first;
    const item = slot * leasesPerBlock + ((key - blockOf(key) * leasesPerBlock) | 0);
    const block = this.#blocks.get(blockOf(key));
    if (block) block.push(item);
    else this.#blocks.set(blockOf(key), [item]);
  }

  delete(leaseId: number, slot: number): void {
    const number = blockOf(leaseId - (this.#first ?? 0));
    const others = this.#blocks.get(number)?.filter((item) => slotIn(item) !== slot) ?? [];
    if (others.length > 0) this.#blocks.set(number, others);
    else this.#blocks.delete(number);
  }

  /** The iteration may continue after a change, and yields new leases last. */
  *slots(): Iterable<number> {
    let next = Number.NEGATIVE_INFINITY;
    for (const number of this.#blocks.keys()) {
      const first = number * leasesPerBlock;
      let block: readonly number[] | undefined;
      for (let at = 0; ; at++) {
        const current = this.#blocks.get(number);
        if (current !== block) [block, at] = [current, 0];
        const item = block?.[at];
        if (item === undefined) break;
        if (first + offsetIn(item) < next) continue;
        next = first + offsetIn(item) + 1;
        yield slotIn(item);
      }
    }
  }

  /** Returns the slots as they are now. Later changes do not affect the result. */
  frozen(): Iterable<number> {
    const blocks = [...this.#blocks.values()];
    blocks.push([...(blocks.pop() ?? [])]);
    return {
      *[Symbol.iterator]() {
        for (const block of blocks) for (const item of block) yield slotIn(item);
      },
    };
  }
}

function blockOf(key: number): number {
  return Math.floor(key / leasesPerBlock);
}
