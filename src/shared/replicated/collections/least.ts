/** Returns the first `most` items of the sorted list. It never sorts more than twice that many, so it takes linear time. */
export function leastOf<Item>(
  items: Iterable<Item>,
  most: number,
  compare: (one: Item, other: Item) => number,
): Item[] {
  let least: Item[] = [];
  let bound: Item | undefined;
  for (const item of items) {
    if ((bound !== undefined && compare(item, bound) > 0) || least.push(item) < 2 * most) continue;
    least = least.sort(compare).slice(0, most);
    bound = least.at(-1);
  }
  return least.sort(compare).slice(0, most);
}
