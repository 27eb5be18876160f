export interface BatchLimits<Item> {
  readonly maxItems: number;
  /** The limit for the sum of the sizes. A larger item gets a batch of its own. */
  readonly maxSize: number;
  sizeOf(item: Item): number;
}

/** Splits a list into consecutive batches, each of which is as long as the limits allow. */
export function batchesOf<Item>(items: readonly Item[], { maxItems, maxSize, sizeOf }: BatchLimits<Item>): Item[][] {
  const batches: Item[][] = [];
  let size = 0;
  for (const item of items) {
    const [last, own] = [batches.at(-1), sizeOf(item)];
    const fits = last !== undefined && last.length < maxItems && size + own <= maxSize;
    if (fits) last.push(item);
    else batches.push([item]);
    size = fits ? size + own : own;
  }
  return batches;
}
