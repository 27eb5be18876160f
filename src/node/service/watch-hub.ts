import { SharedLimit } from '../../base/runtime/shared-limit.ts';
import type { Turns } from '../../base/runtime/turns.ts';
import { Pace, type Sliced } from '../../base/slices.ts';
import { memoryOfEvents } from '../../history/archive/archive-pages.ts';
import type { EventArchive } from '../../history/archive/event-archive.ts';
import { EventHistory, type HistoryStart, memoryReplacedBy } from '../../history/event-history.ts';
import { type Topic, topicsOf } from '../../history/watching.ts';
import { RegistryError } from '../../model/errors.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import type { InstanceFilter, ServedOptions } from '../../model/service.ts';
import { expiredMs } from '../../views/service-past.ts';
import { HubSubscription, type Subscription, type SubscriptionHub, type Watcher } from './subscription.ts';

export interface WatchLimits {
  /** Events kept for watchers that come back. */
  readonly historyEvents: number;
  /** Estimated memory of the registrations in these events. */
  readonly historyBytes: number;
  /** Instances of the current state that watches hold until their clients have read them. */
  readonly undeliveredInstances: number;
  /** Places for watches and long polls. Each takes one, and one with a long filter takes several. */
  readonly watchers: number;
  /** Events that may wait for one watcher; if there are more, it reads them from the history instead. */
  readonly queuedEvents: number;
}

export const defaultWatchLimits: WatchLimits = {
  historyEvents: 50_000,
  historyBytes: 256 * 1024 * 1024,
  undeliveredInstances: 16_000_000,
  watchers: 10_000,
  queuedEvents: 1_000,
};

/** Most events that are read from the archive at the start. This takes a tenth of a second. */
const recalledEvents = 10_000;

/** Simple filters checked in one turn of the event loop. */
const checksPerSlice = 1_000;

/** An event that concerns a watcher costs this many checks: it is encoded and sent. */
const checksPerDelivery = 10;

/** Memory of a filter that one place allows for. */
const bytesPerPlace = 8 * 1024;

/** Estimated. */
const bytesPerTopic = 400;

/** Estimated memory of a watcher in a response. */
const bytesPerListedWatcher = 512;

/** Once half of the places are taken, one client gets at most this share of all places. */
const shareOfClient = 0.1;

/**
 * Where applied events become watchers' events. A watcher that is behind reads from the history, in slices and at its
 * own pace; one that has seen everything waits under its topic, and an event costs those who wait under others
 * nothing (watch fan-out).
 */
export class WatchHub {
  readonly #limits: WatchLimits;
  readonly #waiting = new Map<Topic, Set<HubSubscription>>();
  readonly #subscriptions = new Map<HubSubscription, number>();
  /** What subscriptions may ask of this hub, and nobody else. */
  readonly #desk: SubscriptionHub;
  readonly #turns: Turns;
  readonly #pace = new Pace(checksPerSlice);
  /** By client. */
  readonly #placesOf = new Map<string, number>();
  #places = 0;
  /** Events beyond those in memory. */
  readonly archive: EventArchive | undefined;
  #history: EventHistory;
  #offeredRevision: number;
  #isOffering = false;
  readonly #undelivered: SharedLimit;
  /** Estimated memory of all registrations that were replaced or removed during deliveries of the state. */
  #replacedBytes = 0;
  /** Oldest first. */
  readonly #deliveries = new Set<{ readonly replacedBytes: number; readonly outdated: () => void }>();
  #closed: RegistryError | null = null;

  /**
   * @param start the state that the first event will change
   * @param turns nobody else's: watchers must not wait for the long queries of others
   */
  constructor(start: HistoryStart, turns: Turns, limits: Partial<WatchLimits> = {}, archive?: EventArchive) {
    this.#limits = { ...defaultWatchLimits, ...limits };
    this.#undelivered = new SharedLimit(this.#limits.undeliveredInstances);
    this.#turns = turns;
    this.archive = archive;
    // Otherwise the first entry of the log says where the events begin.
    if (start.revision > 0) archive?.continueFrom(start);
    this.#history = this.#newHistory(start);
    this.#offeredRevision = start.revision;
    const history = () => this.#history;
    const offeredRevision = () => this.#offeredRevision;
    this.#desk = {
      get history() {
        return history();
      },
      get offeredRevision() {
        return offeredRevision();
      },
      queuedEvents: this.#limits.queuedEvents,
      wait: (subscription) => this.#wait(subscription),
      leave: (subscription) => this.#leave(subscription),
      forget: (subscription) => this.#forget(subscription),
    };
  }

  /**
   * Reads the events from before the start that the overview needs, because a snapshot has none. To be called before the
   * first event.
   * @param start as in the constructor
   */
  async recall(start: HistoryStart): Promise<void> {
    const events: RegistryEvent[] = [];
    let bytes = 0;
    while (events.length < recalledEvents && bytes < this.#limits.historyBytes) {
      const next = (events[0]?.revision ?? start.revision + 1) - 1;
      const page = await this.archive?.around(next);
      const earlier = page?.filter(({ revision }) => revision <= next) ?? [];
      events.unshift(...earlier);
      bytes += memoryOfEvents(earlier);
      if (!page || (events[0]?.atMs ?? 0) < start.wallMs - expiredMs) break;
    }
    const [first] = events;
    if (!first || this.#history.lastRevision !== start.revision) return;
    this.#history = this.#newHistory({ revision: first.revision - 1, wallMs: first.atMs });
    for (const event of events) this.#history.add(event);
  }

  get watchers(): number {
    return this.#subscriptions.size;
  }

  get history(): EventHistory {
    return this.#history;
  }

  /** Watchers whose filter includes the service, oldest first. */
  async watchersOf(service: string, { client, reserve }: ServedOptions = {}): Promise<readonly Watcher[]> {
    await reserve?.(bytesPerListedWatcher * this.watchers);
    return this.#turns.inSlices(this.#findingWatchers(service), { client });
  }

  *#findingWatchers(service: string): Sliced<readonly Watcher[]> {
    const found: Watcher[] = [];
    const pace = new Pace(checksPerSlice);
    for (const subscription of this.#subscriptions.keys()) {
      if (subscription.includes(service)) found.push(subscription.watcher);
      if (pace.isOver()) yield;
    }
    return found;
  }

  applied(event: RegistryEvent): void {
    this.#history.add(event);
    this.archive?.add(event);
    this.#countReplaced(event);
    if (!this.#isOffering) void this.#turns.inSlices(this.#offering());
  }

  #countReplaced(event: RegistryEvent): void {
    if (this.#deliveries.size === 0) return;
    this.#replacedBytes += memoryReplacedBy(event);
    for (const delivery of this.#deliveries) {
      if (this.#replacedBytes - delivery.replacedBytes <= this.#limits.historyBytes) return;
      this.#deliveries.delete(delivery);
      delivery.outdated();
    }
  }

  /**
   * A watch that delivers the current state keeps registrations that are replaced meanwhile. Each could keep another whole state.
   * @param outdated called once they take more memory than the history may
   * @returns ends this
   */
  whenOutdated(outdated: () => void): () => void {
    const delivery = { replacedBytes: this.#replacedBytes, outdated };
    this.#deliveries.add(delivery);
    return () => void this.#deliveries.delete(delivery);
  }

  /** Offers the new events to whoever waits, in order. With thousands of watchers this takes several turns. */
  *#offering(): Sliced<void> {
    this.#isOffering = true;
    while (this.#offeredRevision < this.#history.lastRevision) {
      const history = this.#history;
      const [event] = history.reachesBackTo(this.#offeredRevision) ? history.after(this.#offeredRevision, 1) : [];
      if (!event) {
        // Events were forgotten faster than they could be offered.
        this.#allFallBehind();
        continue;
      }
      for (const topic of this.#waiting.size === 0 ? [] : topicsOf(event)) {
        for (const subscription of this.#waiting.get(topic) ?? []) {
          const checks = subscription.costOf(event);
          if (this.#pace.isOver(subscription.offer(event) ? checks + checksPerDelivery : checks)) yield;
        }
      }
      // Otherwise the state was replaced meanwhile.
      if (history === this.#history) this.#offeredRevision = event.revision;
    }
    this.#isOffering = false;
  }

  #allFallBehind(): void {
    this.#offeredRevision = this.#history.lastRevision;
    for (const subscription of this.#subscriptions.keys()) subscription.fallBehind();
  }

  /** The state has another revision now, without the events in between. */
  reset(state: HistoryStart): void {
    this.#history = this.#newHistory(state);
    this.archive?.continueFrom(state);
    this.#allFallBehind();
  }

  #newHistory(start: HistoryStart): EventHistory {
    return new EventHistory(start, this.#limits.historyEvents, this.#limits.historyBytes);
  }

  /**
   * Delivers the changes after the revision `from`. The caller closes it.
   * @throws RegistryError `rate_limit_exceeded` when there are too many, or the member's own farewell
   */
  subscribe(filter: InstanceFilter, from: number, watcher: Watcher = {}): Subscription {
    if (this.#closed) throw this.#closed;
    const subscription = new HubSubscription(this.#desk, filter, from, watcher);
    const places = placesOf(subscription, filter);
    this.#refuseTooMany(watcher, places);
    this.#subscriptions.set(subscription, places);
    this.#count(watcher, places);
    return subscription;
  }

  /**
   * Reserves memory for a watch that delivers the current state. No watch gets more than half of what is left, and no client more
   * than half of all, so that clients that do not read do not keep out others.
   * @returns a function that frees it
   * @throws RegistryError `service_unavailable` when too much is not delivered yet
   */
  reserve(instances: number, client = ''): () => void {
    const { total, taken } = this.#undelivered;
    const isGreedy = client !== '' && !this.#undelivered.hasRoom(client, instances);
    if (taken > 0 && (isGreedy || instances > (total - taken) / 2)) {
      throw new RegistryError(
        'service_unavailable',
        'Too many watches are receiving the current state. Retry in a moment or use another member.',
        { retryAfterSeconds: 1 },
      );
    }
    return this.#undelivered.take(client, instances);
  }

  #refuseTooMany({ client }: Watcher, places: number): void {
    const { watchers } = this.#limits;
    const ofClient = client === undefined ? 0 : (this.#placesOf.get(client) ?? 0);
    const isFull = this.#places + places > watchers;
    // A gateway may stand for a whole fleet, so a single client is limited only when places become few.
    const isGreedy = this.#places >= watchers / 2 && ofClient >= watchers * shareOfClient;
    if (!isFull && !isGreedy) return;
    const problem = isFull
      ? `All ${watchers} places of this member for watches and long polls are taken.`
      : `This member has few places left for watches and long polls, and ${client} has ${ofClient} of them.`;
    throw new RegistryError('rate_limit_exceeded', `${problem} Use another member, or retry later.`, {
      retryAfterSeconds: 5,
    });
  }

  #count({ client }: Watcher, change: number): void {
    this.#places += change;
    if (client === undefined) return;
    const count = (this.#placesOf.get(client) ?? 0) + change;
    if (count === 0) this.#placesOf.delete(client);
    else this.#placesOf.set(client, count);
  }

  #wait(subscription: HubSubscription): void {
    for (const topic of subscription.topics) {
      const waiting = this.#waiting.get(topic);
      if (waiting) waiting.add(subscription);
      else this.#waiting.set(topic, new Set([subscription]));
    }
  }

  #leave(subscription: HubSubscription): void {
    for (const topic of subscription.topics) {
      const waiting = this.#waiting.get(topic);
      waiting?.delete(subscription);
      if (waiting?.size === 0) this.#waiting.delete(topic);
    }
  }

  #forget(subscription: HubSubscription): void {
    this.#leave(subscription);
    const places = this.#subscriptions.get(subscription);
    if (places === undefined) return;
    this.#subscriptions.delete(subscription);
    this.#count(subscription.watcher, -places);
  }

  /**
   * This member cannot confirm that it is up to date: ends every watch that does not accept stale data.
   * @param isForGood ends the others, too: they would wait for changes that never arrive
   */
  cutOff(isForGood = false): void {
    const error = new RegistryError(
      'service_unavailable',
      'This member has lost contact with the leader and may miss changes. Resume at another member.',
      { retryAfterSeconds: 1, details: { reason: 'cut_off' } },
    );
    for (const subscription of this.#subscriptions.keys())
      if (isForGood || !subscription.watcher.acceptsStale) subscription.end(error);
  }

  /** Ends every watch with `error`, now and from now on. */
  close(error: RegistryError): void {
    this.#closed = error;
    for (const subscription of [...this.#subscriptions.keys()]) subscription.end(error);
  }
}

function placesOf({ topics }: HubSubscription, filter: InstanceFilter): number {
  const bytes = bytesPerTopic * topics.length + JSON.stringify(filter).length;
  return Math.ceil(bytes / bytesPerPlace);
}
