import type { History, NextEvents } from '../../projections/history/history.ts';
import { concerns, type Topic, topicsFor } from '../../projections/history/watching.ts';
import type { Watcher } from '../../shared/model/service.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { compile } from '../../shared/replicated/queries/filters.ts';

/** Derives topics from an instance, beside those of `topicsOf`. It runs for each event while a watch needs it. */
export type TopicSource = (instance: Instance) => readonly Topic[];

export interface Subscription {
  readonly source: TopicSource;
  readonly topic: Topic;
}

/** What a watch needs from the `WatchHub` that owns it. */
interface Hub {
  readonly history: History;
  readonly queuedEvents: number;
  readonly offeredRevision: number;
  setWaiting(watch: Watch, isWaiting: boolean): void;
}

/**
 * The state of one watch: a position in the history, and a filter. A watch that is behind reads the history at its own
 * speed. A watch that has caught up subscribes to its topics, and the `WatchHub` offers it their events.
 */
export class Watch {
  readonly topics: readonly Topic[];
  readonly sources: ReadonlySet<TopicSource> | undefined;
  readonly filter: InstanceFilter;
  readonly watcher: Watcher;
  readonly #hub: Hub;
  #position = 0;
  /**
   * The revisions of the matching events that wait for delivery; `null` while the watch is behind. Queuing the events
   * themselves would keep them in memory after the history has dropped them.
   */
  #due: number[] | null = null;
  /** True if the registry may have recorded an event about itself since the last `take`. */
  #hasClusterNews = false;
  #startsOver = false;
  #failure: RegistryError | null = null;
  #wake: (() => void) | null = null;

  /** @param subscriptions replace the topics of the filter. Only a long poll may have them, because it can get an event twice. */
  constructor(hub: Hub, filter: InstanceFilter, watcher: Watcher, subscriptions?: readonly Subscription[]) {
    this.#hub = hub;
    this.filter = filter;
    this.watcher = watcher;
    compile(filter);
    this.topics = subscriptions?.map(({ topic }) => topic) ?? topicsFor(filter);
    this.sources = subscriptions && new Set(subscriptions.map(({ source }) => source));
  }

  /** The revision up to which `take` has returned all matching events. */
  get position(): number {
    return this.#position;
  }

  /**
   * True if the next `take` has to search the history. That takes a while, so the caller should yield to other work
   * first.
   */
  get isBehind(): boolean {
    return this.#due === null;
  }

  /** Sets the position, so that `take` next returns the events after this revision. */
  moveTo(position: number): void {
    this.#position = position;
    this.#due = position === this.#hub.history.recent.lastRevision ? [] : null;
    this.#hub.setWaiting(this, this.#due !== null);
    if (this.isBehind) this.#notify();
  }

  /**
   * Returns the next events, without waiting for new ones.
   * @returns `null` if the history no longer has the next events
   * @throws RegistryError if the watch has ended
   */
  take(): NextEvents | Promise<NextEvents | null> {
    if (this.#failure) throw this.#failure;
    this.#hasClusterNews = false;
    if (this.#startsOver) {
      this.#startsOver = false;
      return Promise.resolve(null);
    }
    const revisions = this.#due;
    if (!revisions) return this.#catchUp();
    this.#due = [];
    this.#position = Math.max(this.#position, this.#hub.offeredRevision, revisions.at(-1) ?? 0);
    return { revisions, through: this.#position, eventOf: this.#hub.history.eventOf };
  }

  async #catchUp(): Promise<NextEvents | null> {
    const next = await this.#hub.history.after(this.#position, this.filter, this.watcher);
    if (next) this.moveTo(next.through);
    return next;
  }

  /**
   * Queues an event of a subscribed topic if it matches the filter.
   * @param isUrgent if false, a waiting watch is not woken, and the caller must call `wake` later
   * @returns whether the event matched
   */
  offer(event: RegistryEvent, isUrgent = true): boolean {
    // The watch subscribed while this event was being offered, and has already read it from the history.
    if (event.revision <= this.#position) return false;
    if (!concerns(event, this.filter)) return false;
    if (this.#due && this.#due.length < this.#hub.queuedEvents) this.#due.push(event.revision);
    else this.moveTo(this.#position);
    if (isUrgent) this.#notify();
    return true;
  }

  /** Wakes the watch, so that it looks for new events of the registry itself. */
  clusterChanged(): void {
    this.#hasClusterNews = true;
    this.#notify();
  }

  /** Makes the next `take` report that events are missing. */
  startOver(): void {
    this.#startsOver = true;
    this.#notify();
  }

  /** Wakes the watch if it has events to deliver. */
  wake(): void {
    if (this.#due?.length !== 0 || this.#failure || this.#hasClusterNews || this.#startsOver) this.#notify();
  }

  /**
   * Calls `wake` once, as soon as `take` has events or an error. A new callback replaces the previous one, and `null`
   * cancels it.
   */
  onceChanged(wake: (() => void) | null): void {
    this.#wake = wake;
    this.wake();
  }

  #notify(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.();
  }

  /** Ends the watch: `take` throws `error` from now on, even if events are still queued. */
  end(error: RegistryError): void {
    this.#failure ??= error;
    this.#hub.setWaiting(this, false);
    this.#notify();
  }
}
