import type { Instance } from '../../../shared/replicated/machine.ts';
import { labelOf } from './sentences.ts';

interface Happening {
  readonly instance: Instance;
  readonly atMs: number;
}

/**
 * Counts how often something has happened to processes. The history records one failure of a process for each of its ids.
 * So a further id with the same label belongs to the previous occasion, if it was already registered at that time.
 */
export function countOccasions(happenings: readonly Happening[]): number {
  const latest = new Map<string, { readonly atMs: number; readonly ids: Set<string> }>();
  let count = 0;
  for (const { instance, atMs } of happenings.toSorted((one, other) => one.atMs - other.atMs)) {
    const [label, { id }] = [labelOf(instance), instance.registration];
    const previous = latest.get(label);
    if (previous && !previous.ids.has(id) && instance.registeredAtMs < previous.atMs) previous.ids.add(id);
    else {
      latest.set(label, { atMs, ids: new Set([id]) });
      count++;
    }
  }
  return count;
}
