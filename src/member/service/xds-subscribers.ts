import type { XdsOmission } from '../../shared/model/advice/xds-omissions.ts';
import type { ServedOptions, Watcher } from '../../shared/model/service.ts';
import type { Following, Subscriber } from '../../shared/model/xds/following.ts';
import { mayLookUp, type ReadLimit, seesShared } from '../../shared/replicated/access/read-limits.ts';
import { allDatacenters } from '../../shared/replicated/datacenters.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import type { MemberContext } from '../context/member-context.ts';
import { type SharedOmission, XdsOmissions } from '../status/xds-omissions.ts';
import type { Listings } from './listings.ts';
import type { Readiness } from './readiness.ts';
import type { Watch } from './watch.ts';
import type { WatchHub } from './watch-hub.ts';

interface Subscription {
  readonly watch: Watch;
  readonly subscribers: Set<Subscriber>;
}

/**
 * Tells the xDS streams of a member which services have changed, in any region. Each service has one watch, which all
 * streams share.
 */
export class XdsSubscribers {
  readonly omissions: XdsOmissions;
  readonly #context: MemberContext;
  readonly #readiness: Readiness;
  readonly #hub: WatchHub;
  readonly #listings: Listings;
  readonly #subscriptions = new Map<string, Subscription>();

  constructor(context: MemberContext, readiness: Readiness, hub: WatchHub, listings: Listings) {
    this.omissions = new XdsOmissions(() => context.nowMs());
    this.#context = context;
    this.#readiness = readiness;
    this.#hub = hub;
    this.#listings = listings;
  }

  /** See `CompatService.follow`. */
  async add(subscriber: Subscriber, given: ServedOptions): Promise<Following> {
    const options: ServedOptions = { ...given, consistency: 'stale' };
    await this.#readiness.ready(options);
    const { client, signal, keep } = options;
    const limit = options.visibility?.limit;
    const { clock } = this.#context.facilities;
    let followed: ReadonlySet<string> = new Set();
    let isOpen = true;
    const omitted = new Map<string, SharedOmission>();
    const follow = (services: ReadonlySet<string>) => {
      if (!isOpen) return;
      const before = followed;
      followed = services;
      for (const service of before) if (!services.has(service)) this.#unsubscribe(service, subscriber);
      for (const service of services) if (!before.has(service)) this.#subscribe(service, subscriber);
    };
    // This watch gets no events. It puts the stream on the list of watchers, and ends when the member ends its watches.
    const xds = { agent: subscriber.agent, follows: (service: string) => followed.has(service) };
    const own = this.#watch([], { client, sinceMs: clock.wallMs(), xds });
    this.#onChanges(own, (error) => error && subscriber.failed(error));
    const close = () => {
      follow(new Set());
      isOpen = false;
      for (const name of omitted.keys()) this.#setOmission(omitted, name, null);
      this.#remove(own);
    };
    if (signal?.aborted) close();
    else signal?.addEventListener('abort', close, { once: true });
    return {
      clock,
      follow,
      position: () => this.#context.state.position,
      read: (name, datacenter, view) => this.#listings.read({ of: 'service', name, datacenter }, view, options),
      findHidden: (name, datacenter, environments) =>
        limit ? this.#findHidden(limit, name, datacenter, environments) : null,
      setOmission: (name, omission) => isOpen && this.#setOmission(omitted, name, omission),
      mayNameLeader: (name) => this.#readiness.mayNameLeader(name),
      catchUp: () => this.#readiness.catchUp(options),
      keep: (bytes) => keep?.(bytes) ?? (() => {}),
    };
  }

  /** Makes the streams read services again whose addresses have changed without an event. */
  changed(services: readonly string[]): void {
    for (const service of services)
      for (const each of this.#subscriptions.get(service)?.subscribers ?? []) each.changed(service);
  }

  /** This method reads only counts, so that its duration does not show the size of a hidden service. */
  #findHidden(
    limit: ReadLimit,
    name: string,
    datacenter: string | undefined,
    environments: readonly string[],
  ): ReturnType<Following['findHidden']> {
    const catalogs = this.#listings.catalogsOf({ of: 'service', name, datacenter });
    const listed = catalogs.flatMap((catalog) => catalog.service(name) ?? []);
    if (!mayLookUp(limit, name)) return listed.some(({ counts }) => counts.up > 0) ? 'service' : null;
    const isUpAndHidden = (service: ListedService) => (environment: Environment) =>
      environments.includes(environment) &&
      service.countsIn(environment).up > 0 &&
      !seesShared(limit, name, environment);
    return listed.some((service) => service.environments.some(isUpAndHidden(service))) ? 'environment' : null;
  }

  /** @param omitted the omissions of one subscriber, by the name that it has asked for */
  #setOmission(omitted: Map<string, SharedOmission>, name: string, omission: XdsOmission | null): boolean {
    const before = omitted.get(name);
    // The new omission is added first, so that an unchanged omission keeps its place in the status.
    const added = omission && this.omissions.add(omission);
    if (before) this.omissions.remove(before);
    if (added) omitted.set(name, added.shared);
    else omitted.delete(name);
    return added?.isNew ?? false;
  }

  #subscribe(service: string, subscriber: Subscriber): void {
    let subscription = this.#subscriptions.get(service);
    if (!subscription) {
      const subscribers = new Set<Subscriber>();
      subscription = { watch: this.#watch([service], { isShared: true }), subscribers };
      this.#subscriptions.set(service, subscription);
      this.#onChanges(subscription.watch, (error) => {
        for (const each of subscribers) {
          if (error) each.failed(error);
          else each.changed(service);
        }
      });
    }
    subscription.subscribers.add(subscriber);
  }

  #unsubscribe(service: string, subscriber: Subscriber): void {
    const subscription = this.#subscriptions.get(service);
    if (!subscription?.subscribers.delete(subscriber) || subscription.subscribers.size > 0) return;
    this.#subscriptions.delete(service);
    this.#remove(subscription.watch);
  }

  #watch(services: readonly string[], watcher: Watcher): Watch {
    const filter = { services, datacenter: allDatacenters, followsNames: true };
    return this.#hub.add(filter, this.#hub.history.recent.lastRevision, { ...watcher, acceptsStale: true });
  }

  #remove(watch: Watch): void {
    watch.onceChanged(null);
    this.#hub.remove(watch);
  }

  /** Calls `notify` in a later iteration of the event loop, so that a burst of events costs one call. An error is the last call. */
  #onChanges(watch: Watch, notify: (error?: unknown) => void): void {
    const skipEvents = () => {
      if (!this.#hub.has(watch)) return;
      try {
        watch.moveTo(this.#hub.history.recent.lastRevision);
        void watch.take();
      } catch (error) {
        return notify(error);
      }
      notify();
      this.#onChanges(watch, notify);
    };
    watch.onceChanged(() => this.#context.scheduler.later('member', '', skipEvents));
  }
}
