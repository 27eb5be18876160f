/**
 * Works on at most `limit` items at a time, and returns the results in the order of the items. After a failure, no further
 * item is begun. The first error is thrown when the running work has ended, so that no work outlives the call.
 */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  limit: number,
  work: (item: Item, position: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const errors: unknown[] = [];
  const remaining = items.entries();
  const worker = async () => {
    for (const [position, item] of remaining) {
      try {
        results[position] = await work(item, position);
      } catch (error) {
        errors.push(error);
      }
      if (errors.length > 0) return;
    }
  };
  await Promise.all(Array.from({ length: Math.min(limit, items.length) }, worker));
  if (errors.length > 0) throw errors[0];
  return results;
}
