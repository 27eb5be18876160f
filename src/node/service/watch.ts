import type { NextEvents } from '../../history/history.ts';
import { concerns, type Topic, topicsFor } from '../../history/watching.ts';
import type { RegistryError } from '../../model/errors.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { compile } from '../../model/queries/filters.ts';
import type { InstanceFilter, Watcher } from '../../model/service.ts';
import type { WatchHub } from './watch-hub.ts';

/**
 * A position in the history, and a filter. A watch that is behind reads the history at its own pace. One that has caught up
 * waits under its topics, and is offered their events.
 */
export class Watch {
  readonly topics: readonly Topic[];
  readonly filter: InstanceFilter;
  readonly watcher: Watcher;
  readonly #hub: WatchHub;
  #position = 0;
  /** Revisions that were offered, and concern it; `null` while it is behind. Events would outlast the history in memory. */
  #due: number[] | null = null;
  #failure: RegistryError | null = null;
  #wake: (() => void) | null = null;

  constructor(hub: WatchHub, filter: InstanceFilter, watcher: Watcher) {
    this.#hub = hub;
    this.filter = filter;
    this.watcher = watcher;
    compile(filter);
    this.topics = topicsFor(filter);
  }

  /** Everything that concerns this watch was taken through this revision. */
  get position(): number {
    return this.#position;
  }

  /** Whether `take` reads the history next. This takes a while, so others should get a turn first. */
  get isBehind(): boolean {
    return this.#due === null;
  }

  /** The events after this revision are taken next. */
  moveTo(position: number): void {
    this.#position = position;
    this.#due = position === this.#hub.history.recent.lastRevision ? [] : null;
    this.#hub.setWaiting(this, this.#due !== null);
    if (this.isBehind) this.#notify();
  }

  /**
   * Takes the next events, and does not wait for new ones. @returns `null` if the history does not have them
   * @throws RegistryError why the watch has ended
   */
  take(): NextEvents | Promise<NextEvents | null> {
    if (this.#failure) throw this.#failure;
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

  /** Takes an event of its topics, while it waits under them. @returns whether the event concerns it */
  offer(event: RegistryEvent): boolean {
    // It began to wait while this event was being offered, and has read it from the history.
    if (event.revision <= this.#position) return false;
    if (!concerns(event, this.filter)) return false;
    if (this.#due && this.#due.length < this.#hub.queuedEvents) this.#due.push(event.revision);
    else this.moveTo(this.#position);
    this.#notify();
    return true;
  }

  /** Calls `wake` once when there is something to take; `null` cancels that. At most one waits. */
  onceChanged(wake: (() => void) | null): void {
    this.#wake = wake;
    if (this.#due?.length !== 0 || this.#failure) this.#notify();
  }

  #notify(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.();
  }

  /** Its client gets `error`, and nothing else. */
  end(error: RegistryError): void {
    this.#failure ??= error;
    this.#hub.setWaiting(this, false);
    this.#notify();
  }
}
