/** Gives a caller the instances and the balancers of its services. All callers of one client share them. */

import { memoize } from '../../shared/base/memoize.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { queryCopy } from '../calls/arguments.ts';
import { Ending, onAbort } from '../calls/ending.ts';
import { systemFacilities } from '../calls/facilities.ts';
import type { ServiceView } from '../discovery/service-view.ts';
import { Balancer, type BalancerSettings, type Target } from './balancer.ts';
import {
  FollowedServices,
  type FollowingClient,
  type InstanceSource,
  type Selection,
  servicesInView,
} from './followed-services.ts';
import { isLost } from './lost-instances.ts';
import { reporterOf } from './reporting-client.ts';
import { Rereading, readMs } from './rereading.ts';
import { ReturnedRedirects } from './returned-redirects.ts';
import { isAddress, KnownAddresses, type Link, resolveLink } from './service-urls.ts';

/** The pauses and sessions of at least half of this many services are remembered. */
const maxBalancers = 2_000;

/** A client remembers the balancers for at least half of this many different `Preferences`. */
const maxPreferences = 64;

/** Callers that differ in these options choose or report differently, so they share only their views. */
export interface Preferences {
  readonly interface: string;
  readonly zone: string | undefined;
  readonly reportAs: string | false | undefined;
}

type Signal = AbortSignal | null | undefined;

/** One service with one filter. */
export class CalledService {
  readonly balancer: Balancer;
  readonly redirects: ReturnedRedirects;
  readonly #source: InstanceSource;
  readonly #selection: Selection;
  readonly #rereading = new Rereading();
  #outsiders: Balancer | undefined;
  #firstUnfilteredRead: Promise<void> | undefined;

  constructor(source: InstanceSource, selection: Selection, settings: BalancerSettings) {
    const refusal = () => source.viewOf(selection)?.refusalOf(selection.name);
    this.balancer = new Balancer(selection.name, { ...settings, refusal });
    this.redirects = new ReturnedRedirects(this.balancer);
    this.#source = source;
    this.#selection = selection;
  }

  /** Gives the balancer the current instances. Returns a promise only while the first instances are awaited. */
  update(signal: Signal): Promise<void> | undefined {
    const found = this.#source.instancesOf(this.#selection, signal);
    if ('then' in found) return found.then((records) => this.#take(records));
    this.#take(found);
    return undefined;
  }

  /** Gives the balancer the instances that the registry lists now, if it may ask. The signal ends only the wait. */
  async readAgain(signal: Signal): Promise<void> {
    const view = this.#source.viewOf(this.#selection);
    if (!view) return;
    const records = await unlessAborted(this.#rereading.read(view, this.#selection.name), signal);
    if (records) this.balancer.update(records);
  }

  /** Gives the balancer the current instances, and returns whether the registry has found this one unhealthy or expired. */
  hasLost(target: Target): boolean {
    try {
      void this.update(undefined)?.catch(() => {});
    } catch {
      // A view that is closed or outdated says nothing about the instance.
      return false;
    }
    const view = this.#source.viewOf(this.#selection);
    return view !== undefined && isLost(target, this.balancer, view.calls);
  }

  /** Lets the client follow the service without the filter too. Only the first calls wait, in case the registry is down. */
  async followUnfiltered(signal: Signal): Promise<void> {
    const read = this.#readUnfiltered();
    this.#firstUnfilteredRead ??= read;
    await unlessAborted(this.#firstUnfilteredRead, signal);
  }

  /** Returns the instances that the client knows outside the filter, unless an instance within it has the address. */
  outsidersFor(address: string): Balancer | undefined {
    const { name, settings, targets } = this.balancer;
    const own = new Set([...targets.values()].map((target) => target.address));
    if (own.has(address)) return undefined;
    const isOutside = (record: InstanceRecord) =>
      record.name === name && !own.has(record.interfaces[settings.interface] ?? '');
    this.#outsiders ??= new Balancer(name, settings);
    this.#outsiders.update(this.#source.all().filter(isOutside));
    return this.#outsiders;
  }

  async #readUnfiltered(): Promise<void> {
    const limit = new Ending([], readMs);
    try {
      await this.#source.instancesOf(unfiltered(this.#selection.name), limit.signal);
    } catch {
      // The call goes on with the instances that are known.
    } finally {
      limit.release();
    }
  }

  #take(viewed: readonly InstanceRecord[]): void {
    this.balancer.update(this.#rereading.latest(viewed));
  }
}

interface Group {
  readonly settings: BalancerSettings;
  readonly addresses: KnownAddresses;
  /** The key is that of the selection. */
  readonly services: RecentMap<string, CalledService>;
}

interface Shared {
  readonly instances: InstanceSource;
  readonly groups: RecentMap<string, Group>;
}

const sharedBy = memoize(new WeakMap<object, Shared>(), (source: FollowingClient | ServiceView) => ({
  instances: 'follow' in source ? new FollowedServices(source) : servicesInView(source),
  groups: new RecentMap<string, Group>(maxPreferences),
}));

export class CalledServices {
  readonly #instances: InstanceSource;
  readonly #group: Group;
  readonly #filtered = new Map<string, Selection>();

  constructor(
    source: FollowingClient | ServiceView,
    preferences: Preferences,
    filters: Readonly<Record<string, InstanceFilter>>,
  ) {
    const { instances, groups } = sharedBy(source);
    const key = JSON.stringify([preferences.interface, preferences.zone, preferences.reportAs]);
    this.#instances = instances;
    this.#group = memoize(groups, () => newGroup(source, preferences))(key);
    for (const [name, given] of Object.entries(filters)) {
      const filter = queryCopy({ ...given });
      this.#filtered.set(name, { name, filter, key: `${name} ${JSON.stringify(filter)}` });
    }
  }

  named(name: string): CalledService {
    const { services, settings } = this.#group;
    const filtered = this.#filtered.get(name);
    let service = services.get(filtered?.key ?? name);
    if (!service) {
      const selection = filtered ?? unfiltered(name);
      service = new CalledService(this.#instances, selection, settings);
      services.set(selection.key, service);
    }
    return service;
  }

  /**
   * Finds the instance that has the address of a URL, or that had it last.
   * @throws RegistryError `invalid_parameter` if several services have the address
   */
  async linkOf(url: URL, signal: Signal): Promise<Link | undefined> {
    return (await this.#listedLink(url, [...this.#filtered.keys()], signal)) ?? this.#group.addresses.resolve(url);
  }

  /**
   * Finds the instance that a redirect means. Without one, the redirect goes to its address, as with the ordinary `fetch`.
   * That includes an address that several services have.
   */
  async linkOfRedirect(location: URL, from: URL, signal: Signal): Promise<Link | undefined> {
    if (!isAddress(location)) return undefined;
    try {
      const listed = await this.#listedLink(location, this.#filtered.has(from.host) ? [from.host] : [], signal);
      const link = listed ?? this.#group.addresses.resolve(location);
      // Any service may have taken over the address of an instance that has gone.
      return listed || link?.url.host === from.host ? link : undefined;
    } catch {
      return undefined;
    }
  }

  /** @param filtered the services whose filters may hide the instance */
  async #listedLink(url: URL, filtered: readonly string[], signal: Signal): Promise<Link | undefined> {
    const find = () => resolveLink(url, this.#instances.all(), this.#group.settings.interface);
    const link = find();
    if (link || filtered.length === 0) return link;
    await Promise.all(filtered.map((name) => this.named(name).followUnfiltered(signal)));
    return find();
  }
}

function unfiltered(name: string): Selection {
  return { name, filter: {}, key: name };
}

/** The signal ends only the wait, and the result is then `undefined`. The work must never reject. */
function unlessAborted<T>(work: Promise<T>, signal: Signal): Promise<T | undefined> {
  return new Promise((resolve) => {
    const release = onAbort(signal ?? undefined, () => resolve(undefined));
    void work.then(resolve).finally(release);
  });
}

function newGroup(source: object, { interface: type, zone, reportAs }: Preferences): Group {
  const addresses = new KnownAddresses();
  const settings: BalancerSettings = {
    interface: type,
    zone,
    facilities: systemFacilities,
    reporter: reporterOf(source, reportAs),
    onNewAddress: (name, address) => addresses.add(name, address),
  };
  return { settings, addresses, services: new RecentMap(maxBalancers) };
}
