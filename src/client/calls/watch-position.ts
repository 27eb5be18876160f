import type { StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type { ClusterWatchEvent } from '../../shared/model/results.ts';
import type { ClusterWatchQuery } from '../../shared/model/service.ts';
import type { ClusterEvent } from '../../shared/replicated/causes/cluster-events.ts';

/** Returns the visibility that the first event of a stream, `synced` or `progress` names. The default one is empty. */
export function visibilityIn(event: StreamedEvent): string {
  return (event as { readonly visibility?: string }).visibility ?? '';
}

/**
 * Tracks how far a watch has got, so that another member can continue it without a gap or a repeated event.
 *
 * Invariant: all events up to the revision `#from` were delivered. `#from` is `undefined` while the watcher receives
 * the current state, and at the beginning of a watch that names no revision.
 */
export class WatchPosition {
  readonly #query: ClusterWatchQuery;
  #from: number | undefined;
  #lastRevision = 0;
  /**
   * Whether only a part of the current state was delivered. If the stream breaks now, the whole state is requested
   * again.
   */
  #hasPartialState = false;
  /** The flag of the latest `compacted` event. */
  #new_cluster: true | undefined;
  /** The latest event of the registry itself that was delivered. */
  #lastClusterEvent: ClusterEvent | null = null;
  /** The visibility of the delivered events, as `visibilityIn` returns it. */
  #visibility: string | undefined;

  constructor(query: ClusterWatchQuery, visibility?: string) {
    this.#query = query;
    this.#visibility = visibility;
    this.#from = query.from;
  }

  get query(): ClusterWatchQuery {
    const initial = this.#hasPartialState || this.#query.initial;
    return { ...this.#query, from: this.#from, initial };
  }

  /**
   * Returns the events to deliver. If the current state starts over, a `compacted` event comes first, so that the
   * watcher drops the part that it has.
   * @returns `null` if the stream has another visibility than the delivered events. The next stream begins with the state.
   */
  take(event: StreamedEvent, isFirstOfStream: boolean): readonly StreamedEvent[] | null {
    const continues = isFirstOfStream && !['compacted', 'current', 'synced'].includes(event.type);
    const before = this.#visibility;
    if (continues || event.type === 'synced') this.#visibility = visibilityIn(event);
    if (continues && (before ?? this.#visibility) !== this.#visibility) {
      this.#lastRevision = this.#from ?? 0;
      this.#from = this.#new_cluster = undefined;
      this.#hasPartialState = true;
      return null;
    }
    if (event.type === 'cluster') return this.#takeClusterEvent(event);
    const startsOver = isFirstOfStream && this.#hasPartialState && event.type !== 'compacted';
    this.#hasPartialState = event.type === 'current' || event.type === 'compacted';
    if (event.type === 'compacted') this.#new_cluster = event.new_cluster;
    if (event.type === 'compacted' && event.new_cluster) this.#lastClusterEvent = null;
    if ('revision' in event) this.#lastRevision = event.revision;
    this.#from = this.#hasPartialState ? undefined : this.#lastRevision;
    if (!startsOver) return [event];
    return [{ type: 'compacted', revision: this.#lastRevision, new_cluster: this.#new_cluster }, event];
  }

  /**
   * An event of the registry itself has no revision of its own, so the member that continues a watch can send it again.
   * A restored cluster can reuse a number, but only with a greater revision.
   */
  #takeClusterEvent(taken: ClusterWatchEvent): readonly StreamedEvent[] {
    const [{ number, revision }, last] = [taken.event, this.#lastClusterEvent];
    if (last && number <= last.number && revision <= last.revision) return [];
    this.#lastClusterEvent = taken.event;
    if (!this.#hasPartialState) this.#from = this.#lastRevision = taken.revision;
    return [taken];
  }
}
