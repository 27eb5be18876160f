import { useMemo, useRef } from 'preact/hooks';

/** Compares texts with their numbers by value: `web-3` comes before `web-10`. */
export const { compare: compareNaturally } = new Intl.Collator('en', { numeric: true });

/** Begins with the order from before. Sorting thousands anew with each change would block input. */
export function useNaturalOrder<Item>(items: readonly Item[], keyOf: (item: Item) => string): readonly Item[] {
  const keys = useRef<readonly string[]>([]);
  return useMemo(() => {
    const byKey = new Map(items.map((item) => [keyOf(item), item]));
    keys.current = [...new Set([...keys.current, ...byKey.keys()])]
      .filter((key) => byKey.has(key))
      .sort(compareNaturally);
    return keys.current.flatMap((key) => byKey.get(key) ?? []);
  }, [items]);
}
