import type { EventHistory } from '../../history/event-history.ts';
import { concerns, type Topic, topicsFor } from '../../history/watching.ts';
import type { RegistryError } from '../../model/errors.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { compile, matchingCost } from '../../model/queries/filters.ts';
import type { InstanceFilter } from '../../model/service.ts';

/** Simple events looked at in one go while a watcher catches up: long histories must not hold up the loop. */
const sliceEvents = 1_000;

/**
 * - `events`: what there is to deliver, in order; none when the watcher has seen everything
 * - `compacted`: what it missed is forgotten; it has to begin anew with the present state
 */
export type Step =
  | { readonly kind: 'events'; readonly events: readonly RegistryEvent[] }
  | { readonly kind: 'compacted' };

export interface Watcher {
  /** Address of the client; a few clients cannot use up all places. */
  readonly client?: string | undefined;
  /** When it began, by the wall clock. */
  readonly sinceMs?: number | undefined;
  /** Continues on a member that is not up to date. */
  readonly acceptsStale?: boolean | undefined;
  /** Ends with the first change. */
  readonly isLongPoll?: boolean | undefined;
}

/** What a watcher holds in its hand. */
export interface Subscription {
  /** Through this revision nothing more will be delivered; what was not taken yet lies after it. */
  readonly position: number;
  /** Whether `take` reads events from the history next: this takes a while, so others should get a turn first. */
  readonly isBehind: boolean;
  /**
   * Takes what there is, and does not wait.
   * @throws RegistryError why the watch has ended
   */
  take(): Step;
  /** Continues with the history after this revision: the watcher got events elsewhere, or could not deliver what it took. */
  continueAfter(revision: number): void;
  /** Calls `wake` once when there is something to take; `null` takes it back. At most one waits. */
  onceChanged(wake: (() => void) | null): void;
  close(): void;
}

/** The hub, as its subscriptions see it. */
export interface SubscriptionHub {
  readonly history: EventHistory;
  /** Events through this revision were offered to everybody who waits under one of their topics. */
  readonly offeredRevision: number;
  /** Events that may wait for one of them. */
  readonly queuedEvents: number;
  /** From now on it is offered every event of its topic. */
  wait(subscription: HubSubscription): void;
  /** It is offered nothing more. */
  leave(subscription: HubSubscription): void;
  /** It has ended. */
  forget(subscription: HubSubscription): void;
}

/**
 * One watcher, as its hub sees it.
 *
 * Invariants: everything that concerns it and happened through `position` was taken; while it waits under its topic,
 * whatever concerns it after that is in its queue.
 */
export class HubSubscription implements Subscription {
  readonly topics: readonly Topic[];
  readonly watcher: Watcher;
  readonly #hub: SubscriptionHub;
  readonly #filter: InstanceFilter;
  readonly #cost: ReturnType<typeof matchingCost>;
  #position: number;
  /** Revisions. The events themselves would stay in memory after the history has forgotten them. */
  #queue: number[] = [];
  #mode: 'behind' | 'live' = 'behind';
  #failure: RegistryError | null = null;
  #wake: (() => void) | null = null;

  constructor(hub: SubscriptionHub, filter: InstanceFilter, from: number, watcher: Watcher) {
    this.#hub = hub;
    this.#filter = filter;
    this.watcher = watcher;
    compile(filter);
    this.#cost = matchingCost(filter);
    this.topics = topicsFor(filter);
    this.#position = from;
  }

  get position(): number {
    return this.#position;
  }

  /** Whether the filter includes the service. Every instance can get the tags and other values of a filter. */
  includes(service: string): boolean {
    const { services, name } = this.#filter;
    if (services) return services.includes(service);
    // Each page of the web UI has a long poll for any change. It does not need the service.
    return name ? service.startsWith(name) : !this.watcher.isLongPoll;
  }

  /** Time to check the event, relative to a simple one. */
  costOf({ instance }: RegistryEvent): number {
    return this.#cost(instance);
  }

  /** Takes an event of its topic, while it waits under it. @returns whether the event concerns it */
  offer(event: RegistryEvent): boolean {
    // It began to wait while this event was being offered, and has read it from the history.
    if (event.revision <= this.#position) return false;
    if (!concerns(event, this.#filter)) return false;
    if (this.#queue.length < this.#hub.queuedEvents) {
      this.#queue.push(event.revision);
      this.#notify();
    } else this.fallBehind();
    return true;
  }

  /** What it waited for may be incomplete: it goes on with the history, or is told that this does not reach back. */
  fallBehind(): void {
    this.#mode = 'behind';
    this.#queue = [];
    this.#hub.leave(this);
    this.#notify();
  }

  take(): Step {
    if (this.#failure) throw this.#failure;
    const { history } = this.#hub;
    const [first] = this.#queue;
    if (first !== undefined && !history.reachesBackTo(first - 1)) this.continueAfter(first - 1);
    if (this.#mode === 'live') {
      const events = this.#queue.map((revision) => history.at(revision));
      this.#queue = [];
      this.#position = Math.max(this.#position, this.#hub.offeredRevision, events.at(-1)?.revision ?? 0);
      return { kind: 'events', events };
    }
    while (history.reachesBackTo(this.#position)) {
      const slice = history.after(this.#position, sliceEvents);
      if (slice.length === 0) {
        this.#mode = 'live';
        this.#hub.wait(this);
        return { kind: 'events', events: [] };
      }
      const events: RegistryEvent[] = [];
      let cost = 0;
      for (const event of slice) {
        this.#position = event.revision;
        if (concerns(event, this.#filter)) events.push(event);
        cost += this.costOf(event);
        if (cost >= sliceEvents) break;
      }
      if (events.length > 0 || cost >= sliceEvents) return { kind: 'events', events };
    }
    return { kind: 'compacted' };
  }

  continueAfter(revision: number): void {
    this.#position = revision;
    this.fallBehind();
  }

  get isBehind(): boolean {
    return this.#mode === 'behind' && this.#position < this.#hub.history.lastRevision;
  }

  onceChanged(wake: (() => void) | null): void {
    this.#wake = wake;
    if (this.#queue.length > 0 || this.#failure || this.#mode === 'behind') this.#notify();
  }

  #notify(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.();
  }

  /** Its watcher gets `error`, and nothing else. */
  end(error: RegistryError): void {
    this.#failure ??= error;
    this.#queue = [];
    this.#hub.leave(this);
    this.#notify();
  }

  close(): void {
    this.#queue = [];
    this.#hub.forget(this);
  }
}
