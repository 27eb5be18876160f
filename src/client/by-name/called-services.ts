/** Gives a caller the instances and the balancers of its services. All callers of one client share them. */

import { memoize } from '../../base/memoize.ts';
import { RecentMap } from '../../base/recent-map.ts';
import type { Environment, InstanceRecord } from '../../model/records.ts';
import type { InstanceFilter } from '../../model/service.ts';
import { queryCopy } from '../calls/arguments.ts';
import { onAbort } from '../calls/ending.ts';
import { systemFacilities } from '../calls/facilities.ts';
import { warnFirst } from '../calls/warnings.ts';
import type { ServiceView } from '../discovery/service-view.ts';
import { Balancer, type BalancerSettings } from './balancer.ts';
import {
  FollowedServices,
  type FollowingClient,
  type InstanceSource,
  type Selection,
  servicesInView,
} from './followed-services.ts';
import { reporterOf, reportingClients } from './reporting-client.ts';
import { Rereading } from './rereading.ts';
import { KnownAddresses, type Link, resolveLink } from './service-urls.ts';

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

/** One service with one filter. */
export class CalledService {
  readonly balancer: Balancer;
  readonly #source: InstanceSource;
  readonly #selection: Selection;
  readonly #rereading = new Rereading();

  constructor(source: InstanceSource, selection: Selection, settings: BalancerSettings) {
    this.balancer = new Balancer(selection.name, settings);
    this.#source = source;
    this.#selection = selection;
  }

  /** Gives the balancer the current instances. Returns a promise only while the first instances are awaited. */
  update(signal: AbortSignal | null | undefined): Promise<void> | undefined {
    const found = this.#source.instancesOf(this.#selection, signal);
    if ('then' in found) return found.then((records) => this.#take(records));
    this.#take(found);
    return undefined;
  }

  /** Gives the balancer the instances that the registry lists now, if it may ask. The signal ends only the wait. */
  async readAgain(signal: AbortSignal | null | undefined): Promise<void> {
    const view = this.#source.viewOf(this.#selection);
    if (!view) return;
    let release = () => {};
    const records = await new Promise<readonly InstanceRecord[] | undefined>((resolve) => {
      release = onAbort(signal ?? undefined, () => resolve(undefined));
      void this.#rereading.read(view, this.#selection.name).then(resolve);
    });
    release();
    if (records) this.balancer.update(records);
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
      const selection = filtered ?? { name, filter: {}, key: name };
      service = new CalledService(this.#instances, selection, settings);
      services.set(selection.key, service);
    }
    return service;
  }

  /**
   * Finds the instance that has the address of a URL, or that had it last.
   * @throws RegistryError `invalid_parameter` if several services have the address
   */
  linkOf(url: URL): Link | undefined {
    const { settings, addresses } = this.#group;
    return resolveLink(url, this.#instances.all(), settings.interface) ?? addresses.resolve(url);
  }
}

function newGroup(source: object, { interface: type, zone, reportAs }: Preferences): Group {
  const addresses = new KnownAddresses();
  const settings: BalancerSettings = {
    interface: type,
    zone,
    facilities: systemFacilities,
    reporter: reporterOf(source, reportAs),
    onMixedEnvironments: reportingClients.get(source)?.environment ? undefined : warnOfMixedEnvironments,
    onNewAddress: (name, address) => addresses.add(name, address),
  };
  return { settings, addresses, services: new RecentMap(maxBalancers) };
}

function warnOfMixedEnvironments(service: string, environments: readonly Environment[]): void {
  const text = `The calls to the service "${service}" go to instances in ${environments.join(' and ')}, because the client has no environment. Set MANIFEST_ENVIRONMENT, or the client's option environment.`;
  warnFirst(text, 'ManifestEnvironmentWarning');
}
