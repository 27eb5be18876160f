import { type Sliced, slice } from '../../base/slices.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import { countsUntilMs } from '../service-past.ts';

/** The services of which an instance may have failed recently. `findingFailuresOf` gives the exact answer for each. */
export interface FailingServices extends Iterable<string> {
  has(service: string): boolean;
}

interface Index {
  /** The events up to this revision have been read. */
  revision: number;
  /** The map is in the order of the revisions, so the entries that the history has dropped come first. */
  readonly failures: Map<string, { readonly untilMs: number; readonly revision: number }>;
}

/** Every report needs these services, so each event of a history is read only once. */
const indexes = new WeakMap<LocalEvents, Index>();

export function* findingFailures(history: LocalEvents, nowMs: number): Sliced<FailingServices> {
  const index = indexes.get(history) ?? { revision: 0, failures: new Map() };
  indexes.set(history, index);
  const { failures } = index;
  // Between two slices, the history may drop old events, and another reader may advance the index.
  for (const last = history.lastRevision; Math.max(index.revision, history.startRevision) < last; ) {
    index.revision = Math.max(index.revision, history.startRevision) + 1;
    const event = history.localAt(index.revision);
    const untilMs = event && countsUntilMs(event);
    if (event && untilMs !== null) {
      const { name } = event.instance.registration;
      const earlierMs = failures.get(name)?.untilMs ?? 0;
      failures.delete(name);
      failures.set(name, { untilMs: Math.max(earlierMs, untilMs), revision: index.revision });
    }
    if (slice.isOver()) yield;
  }
  for (const [name, { revision }] of failures) {
    if (revision > history.startRevision) break;
    failures.delete(name);
    if (slice.isOver()) yield;
  }
  return {
    has: (service) => (failures.get(service)?.untilMs ?? 0) > nowMs,
    *[Symbol.iterator]() {
      for (const [name, { untilMs }] of failures) if (untilMs > nowMs) yield name;
    },
  };
}
