import { type Sliced, slice } from '../../shared/base/slices.ts';
import type { ChangesInInterval, HistoryPage } from '../../shared/model/history.ts';
import { lowerBound } from '../../shared/replicated/collections/sorted-keys.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { type EventHistory, isFailure } from './event-history.ts';

const maxIntervals = 240;
const secondsPerDay = 86_400;
/** The interval lengths, in seconds, that are easy to read on a chart. */
const intervalLengths = [
  ...[1, 2, 5, 10, 15, 30],
  ...[60, 120, 300, 600, 900, 1_800],
  ...[3_600, 7_200, 10_800, 21_600, 43_200, secondsPerDay],
];

type Chart = Pick<HistoryPage, 'failures' | 'intervals' | 'interval_seconds'>;

/** A selection of the events in memory, which it counts for the chart of the timeline without reading each of them. */
export class CountedChanges {
  /** All lists have ascending revisions. */
  readonly #revisions: number[] = [];
  readonly #failures: number[] = [];
  /** The events that have an earlier time than the event before them, because a leader's clock was wrong. */
  readonly #setbacks: number[] = [];
  #lastMs = 0;

  get revisions(): readonly number[] {
    return this.#revisions;
  }

  /** @param event must come after all events that were added */
  add(event: RegistryEvent): void {
    const { revision, atMs } = event;
    this.#revisions.push(revision);
    if (isFailure(event)) this.#failures.push(revision);
    if (atMs < this.#lastMs) this.#setbacks.push(revision);
    this.#lastMs = atMs;
  }

  dropThrough(revision: number): void {
    for (const list of [this.#revisions, this.#failures, this.#setbacks])
      list.splice(0, lowerBound(list, revision + 1));
  }

  /**
   * Counts changes and failures, in total and per interval, as they are at the first step.
   * @param history must have all the events
   */
  *counting(history: EventHistory, startMs: number, lastMs: number): Sliced<Chart> {
    const [fromMs, toMs] = [Math.min(startMs, lastMs), Math.max(startMs, lastMs)];
    const interval_seconds = lengthOfInterval(toMs - fromMs);
    const numberAt = (atMs: number) => Math.floor(Math.min(toMs, Math.max(fromMs, atMs)) / 1_000 / interval_seconds);
    const intervals = this.#countChanges((revision) => numberAt(history.timeOf(revision)));
    let failures = 0;
    /** The leases that became unhealthy in these events. Their later expiry or crash does not count as a second failure. */
    const unhealthy = new Set<number>();
    for (const event of history.select([...this.#failures])) {
      if (slice.isOver()) yield;
      if (event.type === 'status') unhealthy.add(eventHeaderOf(event).instance.leaseId);
      else if (unhealthy.delete(event.instance.leaseId) && event.previous?.status === 'unhealthy') continue;
      (intervals.get(numberAt(event.atMs)) as Counts).failures++;
      failures++;
    }
    return {
      failures,
      intervals: [...intervals]
        .sort(([a], [b]) => a - b)
        .map(([number, counts]) => ({ at: formatTimestamp(number * interval_seconds * 1_000), ...counts })),
      interval_seconds,
    };
  }

  /** The times are in order between two setbacks, so a binary search finds the end of each interval there. */
  #countChanges(intervalOf: (revision: number) => number): Map<number, Counts> {
    const revisions = this.#revisions;
    const intervals = new Map<number, Counts>();
    let begin = 0;
    for (const setback of [...this.#setbacks, Number.POSITIVE_INFINITY]) {
      for (const end = lowerBound(revisions, setback); begin < end;) {
        const number = intervalOf(revisions[begin] as number);
        let [low, high] = [begin + 1, end];
        while (low < high) {
          const middle = (low + high) >> 1;
          if (intervalOf(revisions[middle] as number) === number) low = middle + 1;
          else high = middle;
        }
        intervals.set(number, { changes: (intervals.get(number)?.changes ?? 0) + low - begin, failures: 0 });
        begin = low;
      }
    }
    return intervals;
  }
}

type Counts = { -readonly [K in Exclude<keyof ChangesInInterval, 'at'>]: number };

/**
 * Picks the shortest interval that covers the duration in `maxIntervals`. One is spare, as both ends can be partial
 * intervals.
 */
function lengthOfInterval(durationMs: number): number {
  const least = durationMs / 1_000 / (maxIntervals - 1);
  return intervalLengths.find((length) => length >= least) ?? Math.ceil(least / secondsPerDay) * secondsPerDay;
}
