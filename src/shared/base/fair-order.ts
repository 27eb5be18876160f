import { append } from './groups.ts';

/**
 * Groups the items by the first key, and reads the groups round-robin. The next key does the same within each group. So the
 * beginning of the result has a fair share of every group. Apart from that, earlier items stay earlier.
 */
export function inFairOrder<T>(items: readonly T[], keys: readonly (keyof T)[]): readonly T[] {
  const key = keys[0];
  if (key === undefined || items.length < 3) return items;
  const groups = new Map<unknown, T[]>();
  for (const item of items) append(groups, item[key], item);
  const innerKeys = keys.slice(1);
  if (groups.size === 1) return inFairOrder(items, innerKeys);
  const rounds = new Map<number, T[]>();
  for (const group of groups.values()) {
    let round = 0;
    for (const item of inFairOrder(group, innerKeys)) append(rounds, round++, item);
  }
  return [...rounds.values()].flat();
}
