import type { Clock, Random } from '../../base/clock.ts';
import type { Turns } from '../../base/runtime/turns.ts';
import { concerns, toChangeEvent } from '../../history/watching.ts';
import { RegistryError } from '../../model/errors.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import type { ChangeType, WatchEvent } from '../../model/records.ts';
import type { Hold, InstanceFilter, ServedOptions, WatchQuery } from '../../model/service.ts';
import { toRecord } from '../../registry/catalog/views.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import type { Subscription } from './subscription.ts';
import type { WatchHub } from './watch-hub.ts';

/** How often a quiet watch gets an event, so that its client can tell a quiet registry from a lost member. */
const progressMs = 15_000;

/** The same while it searches past events. That can take minutes, and a client waits only briefly for its first event. */
const searchProgressMs = 200;

/** Records and events delivered before sockets and timers get their turn: each is encoded and written on the way. */
const eventsPerTurn = 100;

/** A held query waits up to this share longer than it asked for, so that many of them do not come back at once. */
const jitterShare = 1 / 16;

export interface WatchingHost {
  state(): RegistryState;
  /** Resolves when this member has applied what the cluster had committed. @throws RegistryError */
  ready(options: ServedOptions): Promise<unknown>;
}

/** Events that a watch delivers next. It does not keep them in memory: its client decides how long this takes. */
interface DueEvents {
  readonly revisions: readonly number[];
  /** `undefined` if the event is no longer in memory. */
  readonly eventOf: (revision: number) => RegistryEvent | undefined;
  readonly isArchived?: true;
}

/** Finds the events of a page for as long as the archive keeps it in memory. */
function weaklyIn(page: readonly RegistryEvent[]): DueEvents['eventOf'] {
  const kept = new WeakRef(page);
  const first = page[0]?.revision ?? 0;
  return (revision) => kept.deref()?.[revision - first];
}

function outdated(): RegistryError {
  return new RegistryError(
    'service_unavailable',
    'Too much has changed while this watch received the current state. Watch again, and read faster.',
    { retryAfterSeconds: 1 },
  );
}

/** Watches and held queries, served from this member's own state. */
export class Watching {
  readonly #host: WatchingHost;
  readonly #hub: WatchHub;
  readonly #clock: Clock;
  readonly #turns: Turns;
  readonly #random: Random;

  constructor(host: WatchingHost, hub: WatchHub, clock: Clock, turns: Turns, random: Random) {
    this.#host = host;
    this.#hub = hub;
    this.#clock = clock;
    this.#turns = turns;
    this.#random = random;
  }

  async *watch(query: WatchQuery, options: ServedOptions): AsyncGenerator<WatchEvent, void> {
    const { from, initial, ...filter } = query;
    const { client } = options;
    const withState = from === undefined && initial === true;
    if (withState) await this.#turns.inSlices(this.#host.state().catalog.tidying(), { client });
    await this.#host.ready(options);
    if (withState) await options.turn?.();
    // In the same breath as the state is looked at, so that nothing falls in between.
    let subscription = this.#subscribe(filter, from ?? this.#host.state().position.revision, options);
    // A watcher that has heard nothing yet is told at once how far it has come.
    let isProgressDue = !withState;
    try {
      if (withState) yield* this.#deliverState(filter, client);
      let quietSinceMs = this.#clock.monotonicMs();
      // This loop has no function of its own: `yield*` would keep the last event in memory until the next one comes.
      while (!options.signal?.aborted) {
        if (subscription.isBehind) await this.#turns.next({ client });
        const due = this.#takeFromMemory(subscription) ?? (await this.#takeFromArchive(subscription, filter, client));
        if (!due) {
          // Thousands of watches can get here at once, and each searches the state.
          await options.turn?.();
          if (options.signal?.aborted) return;
          subscription.close();
          const state = this.#host.state();
          const { position } = subscription;
          // A member that need not be up to date can be behind a position of its own cluster.
          const isBehind = options.consistency === 'stale' && position >= state.position.foundingRevision;
          const new_cluster = isBehind || state.hasReached(position) ? undefined : true;
          subscription = this.#subscribe(filter, state.position.revision, options);
          isProgressDue = false;
          yield* this.#deliverState(filter, client, {
            type: 'compacted',
            revision: state.position.revision,
            new_cluster,
          });
          continue;
        }
        const hasDelivered = due.revisions.length > 0 && (yield* this.#deliver(due, subscription, filter, client));
        if (hasDelivered) isProgressDue = false;
        const isSearching = due.revisions.length === 0 && (due.isArchived || subscription.isBehind);
        if (isSearching && this.#clock.monotonicMs() - quietSinceMs < searchProgressMs) continue;
        if (isSearching) yield { type: 'progress', revision: subscription.position };
        quietSinceMs = this.#clock.monotonicMs();
        if (isSearching || due.revisions.length > 0) continue;
        if (isProgressDue) yield { type: 'progress', revision: subscription.position };
        isProgressDue = (await this.#wait(subscription, progressMs, options.signal)) === 'quiet';
      }
    } finally {
      subscription.close();
    }
  }

  /**
   * Its own function, so that no variable keeps the last event while the watch waits for the next ones.
   * @returns whether it delivered any
   */
  async *#deliver(
    due: DueEvents,
    subscription: Subscription,
    filter: InstanceFilter,
    client: string | undefined,
  ): AsyncGenerator<WatchEvent, boolean> {
    let delivered = 0;
    for (const revision of due.revisions) {
      const event = due.eventOf(revision);
      if (!event) {
        subscription.continueAfter(revision - 1);
        break;
      }
      yield toChangeEvent(event, filter);
      if (++delivered % eventsPerTurn === 0) await this.#turns.next({ client });
    }
    return delivered > 0;
  }

  /** @returns `null` if the history in memory does not have the next events */
  #takeFromMemory(subscription: Subscription): DueEvents | null {
    const step = subscription.take();
    if (step.kind === 'compacted') return null;
    return { revisions: step.events.map(({ revision }) => revision), eventOf: this.#eventInMemory };
  }

  readonly #eventInMemory = (revision: number): RegistryEvent | undefined => {
    const { history } = this.#hub;
    return history.reachesBackTo(revision - 1) ? history.at(revision) : undefined;
  };

  /** @returns `null` if the archive does not have the next events */
  async #takeFromArchive(
    subscription: Subscription,
    filter: InstanceFilter,
    client?: string,
  ): Promise<DueEvents | null> {
    const { position } = subscription;
    const page = await this.#hub.archive?.around(position + 1, client);
    if (!page) return null;
    subscription.continueAfter(page.at(-1)?.revision ?? position);
    const missed = page.filter((event) => event.revision > position && concerns(event, filter));
    return { revisions: missed.map(({ revision }) => revision), eventOf: weaklyIn(page), isArchived: true };
  }

  /**
   * Delivers the state as of the call, although this takes a while. What changes meanwhile follows from the history.
   * @param opening is delivered first
   */
  async *#deliverState(
    filter: InstanceFilter,
    client: string | undefined,
    opening?: WatchEvent,
  ): AsyncGenerator<WatchEvent, void> {
    const state = this.#host.state();
    const { revision } = state.position;
    const { services, name } = filter;
    const free = this.#hub.reserve(state.catalog.select({ services, name }, 0, 0).total, client);
    const kept: { instances: readonly Instance[] | null } = { instances: [] };
    const forget = this.#hub.whenOutdated(() => {
      kept.instances = null;
    });
    try {
      // No variable of this function may keep the instances.
      await this.#turns
        .inSlices(state.catalog.selecting(filter, Number.MAX_SAFE_INTEGER, 0), { client })
        .then((found) => {
          kept.instances &&= found.instances;
        });
      if (opening) yield opening;
      for (let delivered = 0; delivered !== kept.instances?.length; ) {
        const instance = kept.instances?.[delivered];
        if (!instance) throw outdated();
        yield { type: 'current', record: toRecord(instance) };
        if (++delivered % eventsPerTurn === 0) await this.#turns.next({ client });
      }
    } finally {
      forget();
      free();
    }
    yield { type: 'synced', revision };
  }

  /** @param from 0 means from the founding of the cluster */
  #subscribe(
    filter: InstanceFilter,
    from: number,
    { client, consistency }: ServedOptions,
    isLongPoll = false,
  ): Subscription {
    const watcher = { client, sinceMs: this.#clock.wallMs(), acceptsStale: consistency === 'stale', isLongPoll };
    return this.#hub.subscribe(filter, from || this.#host.state().position.foundingRevision, watcher);
  }

  /**
   * Waits until something that concerns `filter` happened after `hold.after`, or the wait is over.
   * @param types of the changes to wait for; by default all
   */
  async hold(
    filter: InstanceFilter,
    { after, waitMs, signal }: Hold,
    options: ServedOptions,
    types?: readonly ChangeType[],
  ): Promise<void> {
    // A revision that this registry has not reached comes from another one: its answer is of no use any more.
    if (after > this.#host.state().position.revision) return;
    const untilMs = this.#clock.monotonicMs() + waitMs + this.#random.integer(Math.ceil(waitMs * jitterShare) + 1);
    const subscription = this.#subscribe(filter, after, options, true);
    const { client } = options;
    try {
      for (;;) {
        if (subscription.isBehind) await this.#turns.next({ client });
        const step = subscription.take();
        const leftMs = untilMs - this.#clock.monotonicMs();
        const hasChanged = step.kind === 'compacted' || step.events.some(({ type }) => types?.includes(type) ?? true);
        if (hasChanged || leftMs <= 0 || signal?.aborted) return;
        if (!subscription.isBehind) await this.#wait(subscription, leftMs, signal);
      }
    } finally {
      subscription.close();
    }
  }

  #wait(
    subscription: Subscription,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<'changed' | 'quiet' | 'aborted'> {
    return new Promise((resolve) => {
      const end = (why: 'changed' | 'quiet' | 'aborted') => {
        cancelTimer();
        signal?.removeEventListener('abort', abort);
        subscription.onceChanged(null);
        resolve(why);
      };
      const abort = () => end('aborted');
      const cancelTimer = this.#clock.after(timeoutMs, () => end('quiet'));
      signal?.addEventListener('abort', abort, { once: true });
      if (signal?.aborted) abort();
      else subscription.onceChanged(() => end('changed'));
    });
  }
}
