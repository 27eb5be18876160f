import type { Scheduler } from '../../base/runtime/scheduler.ts';
import { pace, type Sliced } from '../../base/slices.ts';
import { memoryReplacedBy } from '../../history/event-history.ts';
import type { History } from '../../history/history.ts';
import { type Topic, topicsOf } from '../../history/watching.ts';
import { RegistryError } from '../../model/errors.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import type { InstanceFilter, ServedOptions, Watcher } from '../../model/service.ts';
import { Watch } from './watch.ts';

/** They encode and send their events after the slice, so its time does not limit them. */
const wokenPerSlice = 100;

/** Estimated memory of a watcher in a response. */
const bytesPerListedWatcher = 512;

/** The open watches of a member. An event wakes those that wait under its topics, and costs the others nothing (watch fan-out). */
export class WatchHub {
  readonly history: History;
  /** Events that may wait for one watch. If there are more, it reads them from the history instead. */
  readonly queuedEvents: number;
  readonly #waiting = new Map<Topic, Set<Watch>>();
  /** Oldest first. */
  readonly #watches = new Set<Watch>();
  readonly #scheduler: Scheduler;
  #woken = 0;
  #offeredRevision: number;
  #isOffering = false;
  /** Estimated memory of all registrations that were replaced or removed during deliveries of the state. */
  #replacedBytes = 0;
  /** Oldest first. */
  readonly #deliveries = new Set<{ readonly replacedBytes: number; readonly outdated: () => void }>();
  #closed: RegistryError | null = null;

  constructor(history: History, scheduler: Scheduler, queuedEvents = 1_000) {
    this.history = history;
    this.queuedEvents = queuedEvents;
    this.#scheduler = scheduler;
    this.#offeredRevision = history.recent.lastRevision;
  }

  get watchers(): number {
    return this.#watches.size;
  }

  /** Events through this revision were offered to every watch that waits under one of their topics. */
  get offeredRevision(): number {
    return this.#offeredRevision;
  }

  /** Watchers whose filter includes the service, oldest first. */
  async watchersOf(service: string, { client, reserve }: ServedOptions = {}): Promise<readonly Watcher[]> {
    await reserve?.(bytesPerListedWatcher * this.watchers);
    return this.#scheduler.inSlices(this.#findingWatchers(service), { client });
  }

  *#findingWatchers(service: string): Sliced<readonly Watcher[]> {
    const found: Watcher[] = [];
    for (const watch of this.#watches) {
      if (includes(watch, service)) found.push(watch.watcher);
      if (pace.isOver()) yield;
    }
    return found;
  }

  /** To be called when the history has the event. */
  applied(event: RegistryEvent): void {
    this.#countReplaced(event);
    if (!this.#isOffering) void this.#scheduler.inSlices(this.#offering());
  }

  #countReplaced(event: RegistryEvent): void {
    if (this.#deliveries.size === 0) return;
    this.#replacedBytes += memoryReplacedBy(event);
    for (const delivery of this.#deliveries) {
      if (this.#replacedBytes - delivery.replacedBytes <= this.history.limits.historyBytes) return;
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
    while (this.#offeredRevision < this.history.recent.lastRevision) {
      const event = this.history.eventOf(this.#offeredRevision + 1);
      if (!event) {
        // Events were forgotten faster than they could be offered.
        this.skipToLatest();
        break;
      }
      for (const topic of this.#waiting.size === 0 ? [] : topicsOf(event)) {
        for (const watch of this.#waiting.get(topic) ?? []) {
          const hasWokenEnough = watch.offer(event) && ++this.#woken % wokenPerSlice === 0;
          if (hasWokenEnough || pace.isOver()) yield;
        }
      }
      // Otherwise the state was replaced meanwhile.
      if (this.#offeredRevision === event.revision - 1) this.#offeredRevision = event.revision;
    }
    this.#isOffering = false;
  }

  /** The events that were not offered yet are gone, such as after a snapshot. Each watch asks the history for them. */
  skipToLatest(): void {
    this.#offeredRevision = this.history.recent.lastRevision;
    for (const watch of this.#watches) watch.moveTo(watch.position);
  }

  /** Watches the changes after the revision `from`. The caller removes the watch. @throws RegistryError why the member stops */
  add(filter: InstanceFilter, from: number, watcher: Watcher = {}): Watch {
    if (this.#closed) throw this.#closed;
    const watch = new Watch(this, filter, watcher);
    this.#watches.add(watch);
    watch.moveTo(from);
    return watch;
  }

  remove(watch: Watch): void {
    this.setWaiting(watch, false);
    this.#watches.delete(watch);
  }

  /** Whether the watch is offered the events of its topics. */
  setWaiting(watch: Watch, isWaiting: boolean): void {
    for (const topic of watch.topics) {
      const waiting = this.#waiting.get(topic);
      if (isWaiting) this.#waiting.set(topic, (waiting ?? new Set()).add(watch));
      else if (waiting?.delete(watch) && waiting.size === 0) this.#waiting.delete(topic);
    }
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
    for (const watch of this.#watches) if (isForGood || !watch.watcher.acceptsStale) watch.end(error);
  }

  /** Ends every watch with `error`, now and from now on. */
  close(error: RegistryError): void {
    this.#closed = error;
    for (const watch of this.#watches) watch.end(error);
  }
}

/** Whether the filter includes the service. Every instance can get the tags and other values of a filter. */
function includes({ filter: { services, name }, watcher }: Watch, service: string): boolean {
  if (services) return services.includes(service);
  // Each page of the web UI has a long poll for any change. It does not need the service.
  return name ? service.startsWith(name) : !watcher.isLongPoll;
}
