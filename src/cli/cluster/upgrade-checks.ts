/*
 * Tells the operator of a 0.8.0 cluster which callers will get other instances after the upgrade. It compares the rule of that
 * release with `reachOf` on the listed instances. Delete this file when upgrades from 0.8.0 are no longer supported.
 */

import { z } from 'zod';
import { errorText } from '../../shared/base/text/error-text.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { environmentOfTag } from '../../shared/model/misleading-tags.ts';
import { type Caller, environmentOfCaller, kindOfCaller } from '../../shared/model/selector/caller.ts';
import {
  isWithin,
  type Placed,
  placedOf,
  type Reach,
  reachOf,
  sharedKey,
  stepsOf,
} from '../../shared/model/selector/reach.ts';
import { allDatacenters } from '../../shared/replicated/datacenters.ts';
import { isPreview, standardEnvironments } from '../../shared/replicated/environment-names.ts';
import { capabilitiesAt } from '../../shared/replicated/feature-levels.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { hostOf } from '../../shared/replicated/nodes/hosts.ts';
import { nodeNameOf, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import type { Environment, InstanceRecord } from '../../shared/replicated/records.ts';
import type { ConsulApi } from '../../sync/consul/consul-api.ts';
import { namedEnvironment } from '../options/command-environment.ts';
import type { DoctorCheck } from './checks.ts';
import { forEachInstance } from './instance-pages.ts';
import type { StatusView } from './member-views.ts';

/** A warning names at most this many services in its text, and all of them in its field `services`. */
const maxNamed = 20;

/** `undefined` stands for no environment. */
type Place = Environment | undefined;

/** What the comparison needs to know of a service. It stays small however many instances the service has. */
interface Service {
  readonly name: string;
  readonly consulName: string;
  /** One entry stands for all instances that `reachOf` cannot tell apart. */
  readonly placed: Map<string, Placed>;
  size: number;
  isSynced: boolean;
  readonly unlabelled: Unlabelled[];
}

/** The signs that an instance without an environment may belong to one. */
interface Unlabelled {
  readonly host: string | undefined;
  readonly tagged: Place;
  /** This is true for a candidate or a permanent instance, which `MANIFEST_ENVIRONMENT` does not label. */
  readonly isPinned: boolean;
}

class Fleet {
  readonly services = new Map<string, Service>();
  /** The instances without an environment count as production. */
  readonly environments = new Set<Environment>();
  /** The environments of the instances that declare a dependency on each service. */
  readonly dependents = new Map<string, Set<Place>>();
  /** The environments that the instances on each host name. */
  readonly hosts = new Map<string | undefined, Set<Place>>();
  /** The copies of each service from other regions, in the form of `Service.placed`. */
  readonly copies = new Map<string, Map<string, Placed>>();

  add(record: InstanceRecord): void {
    const { name, consul_name: consulName = name, metadata, source, candidate, permanent } = record;
    if (name === membersService || standsForNodes(name)) return;
    const placed = placedOf({ name, metadata }, record);
    const key = Object.values(placed).join();
    if (record.datacenter !== undefined) {
      this.copies.getOrInsert(name, new Map()).set(key, placed);
      return;
    }
    const { environment, dependencies = [], tags = [] } = metadata;
    const service: Service = this.services.get(name) ?? {
      name,
      consulName,
      placed: new Map(),
      size: 0,
      isSynced: false,
      unlabelled: [],
    };
    this.services.set(name, service);
    service.placed.set(key, placed);
    service.size++;
    this.environments.add(environment ?? 'production');
    for (const each of dependencies) addTo(this.dependents, each, environment);
    const host = nodeNameOf(record) ?? hostOf({ ...record, checks: undefined });
    if (environment) {
      if (host !== undefined) addTo(this.hosts, host, environment);
    } else if (source !== undefined) service.isSynced = true;
    else {
      const tagged = tags.map(environmentOfTag).find(Boolean);
      service.unlabelled.push({ host, tagged, isPinned: Boolean(candidate || permanent) });
    }
  }
}

function addTo<Key, Value>(sets: Map<Key, Set<Value>>, key: Key, value: Value): void {
  sets.set(key, (sets.get(key) ?? new Set<Value>()).add(value));
}

/** Only a cluster of 0.8.0 has the first capability without the second, until its last member has been upgraded. */
export function awaitsUpgrade({ status }: StatusView): boolean {
  const { yieldingPreviews, keptClaims } = capabilitiesAt(status?.feature_level ?? 0);
  return yieldingPreviews && !keptClaims;
}

/** Returns no finding for a cluster that has been upgraded, or that has only one environment. */
export async function upgradeChecks(asked: StatusView, api: ConsulApi): Promise<DoctorCheck[]> {
  if (!awaitsUpgrade(asked)) return [];
  try {
    const fleet = new Fleet();
    const { isFiltered } = await forEachInstance(asked, (record) => fleet.add(record), allDatacenters);
    const hidden =
      'The token may read only some instances, so other callers can be affected. Use a token that may read all.';
    const notes = [...compareRegions(fleet), ...(isFiltered ? [warning(hidden)] : [])];
    // Programs can have an environment that none of their instances names.
    const own = namedEnvironment();
    if (own && own !== 'production') fleet.environments.add(own);
    if (fleet.environments.size < 2) return notes;
    const [assumed, ...possible] = await findDefaults(fleet, api);
    const findings = compare(fleet, assumed);
    const differing = possible.filter((each) => JSON.stringify(compare(fleet, each)) !== JSON.stringify(findings));
    if (differing.length > 0) notes.push(warning(describeDoubt(assumed, differing)));
    return [...findings, ...notes];
  } catch (error) {
    return [warning(`The effect of the upgrade on the environments was not checked. ${errorText(error)}`)];
  }
}

function warning(text: string): DoctorCheck {
  return { check: 'upgrade', result: 'warning', details: printable(text) };
}

/** The rule of 0.8.0. A caller in an environment fell back to the instances without one, and any other caller got all. */
function earlierReachOf(caller: Caller, instances: readonly Placed[]): Reach {
  const own = environmentOfCaller(caller);
  if (!own) return ['unlabelled', ...standardEnvironments];
  const step = stepsOf(own).find((each) => instances.some(({ environment }) => environment === each));
  if (!step) return ['unlabelled'];
  return kindOfCaller(caller) === 'default' && !isPreview(own) ? [step, 'unlabelled'] : [step];
}

const entries = z.array(z.object({ Service: z.object({ Tags: z.array(z.string()).nullable() }) }));

/**
 * Returns the values that the members' option `default-environment` can have, with no value first. A member of 0.8.0 does not
 * report the option, but Consul's API shows its effect: a lookup without a label omits the other environments.
 */
async function findDefaults({ services, environments }: Fleet, api: ConsulApi): Promise<readonly Place[]> {
  let possible: Place[] = [undefined, ...new Set([...standardEnvironments, ...environments])];
  const smallFirst = [...services.values()].sort((one, other) => one.size - other.size);
  for (const environment of standardEnvironments) {
    const service = smallFirst.find(({ placed }) =>
      [...placed.values()].some((each) => each.environment === environment),
    );
    if (!service) continue;
    const isFound = async (query: string) => {
      const found = await api.read(
        `/v1/health/service/${encodeURIComponent(service.consulName)}?passing=false&${query}`,
        entries,
      );
      return found?.some(({ Service }) => Service.Tags?.includes(environment)) ?? false;
    };
    // Consul's API omits an instance without an address, whatever the default is.
    if (!(await isFound(`tag=${environment}`))) continue;
    const isShown = await isFound('');
    const placed = [...service.placed.values()];
    possible = possible.filter((each) => earlierReachOf(callerOfName(each), placed).includes(environment) === isShown);
  }
  return possible;
}

/** Returns who asks in DNS, xDS and Consul's API without a label. */
const callerOfName = (byDefault: Place): Caller => (byDefault ? `default:${byDefault}` : 'plain');

function describeDoubt(assumed: Place, others: readonly Place[]): string {
  const values = formatList(others.map(String), { word: 'or', most: 3 });
  return `The members do not report their option default-environment. These findings assume ${assumed ?? 'that it is not set'}, and differ if it is ${values}. Any value but production shares the instances without an environment.`;
}

/** Returns one warning for each effect, with all services that it concerns. */
function compare(fleet: Fleet, byDefault: Place): DoctorCheck[] {
  const having = new Map<string, Set<string>>();
  const outside = [...fleet.environments].filter((each) => each !== 'production').sort();
  const sharesUnlabelled = (byDefault ?? 'production') !== 'production';
  for (const service of fleet.services.values()) {
    const before = [...service.placed.values()];
    const after = before.map((each) =>
      sharesUnlabelled && !each.environment ? { ...each, sharedWith: 'all', claimsProduction: false } : each,
    );
    const loses = (caller: Caller): boolean => {
      const [earlier, later] = [earlierReachOf(caller, before), reachOf(caller, after)];
      return before.some((each, at) => isWithin(earlier, each) && !isWithin(later, after[at] as Placed));
    };
    const dependents = fleet.dependents.get(service.name);
    const lacks = (caller: Environment): boolean => {
      const later = reachOf(caller, after);
      return !after.some((each) => isWithin(later, each)) && !loses(caller);
    };
    const effects = [
      loses('plain') && describePlainName(loses(callerOfName(byDefault))),
      describeFallback(service, outside.filter(loses), dependents),
      describeNewAlarm(service, lacks, dependents),
      ...describeMisplaced(service, fleet, dependents),
    ];
    for (const effect of effects) if (effect) addTo(having, effect, service.name);
  }
  return [...having.keys()].sort().map((effect) => warningAbout(having.get(effect) ?? [], effect));
}

function warningAbout(names: Iterable<string>, effect: string): DoctorCheck {
  const services = [...names].sort();
  const rest = services.length > maxNamed ? ' With --json, this finding lists all its services.' : '';
  return { ...warning(`${formatList(services, { most: maxNamed })}: ${effect}${rest}`), services };
}

/** Finds the services of which a caller without an environment loses instances only in its lookups across regions. */
function compareRegions({ services, copies }: Fleet): DoctorCheck[] {
  const loses = (instances: readonly Placed[]): boolean => {
    const [earlier, later] = [earlierReachOf('plain', instances), reachOf('plain', instances)];
    return instances.some((each) => isWithin(earlier, each) && !isWithin(later, each));
  };
  const names = [...copies].flatMap(([name, copied]) => {
    const local = [...(services.get(name)?.placed.values() ?? [])];
    return !loses(local) && loses([...local, ...copied.values()]) ? name : [];
  });
  const effect =
    "Production runs in one region, and staging or development in another. After the upgrade, a caller without an environment gets only production when it reads other regions, as xDS, prepared queries and lookups of the nearest region do. So a caller outside production can move to another region's production. Set MANIFEST_ENVIRONMENT on that caller or on its agent, or name the environment in its lookup.";
  return names.length > 0 ? [warningAbout(names, effect)] : [];
}

/** @param concernsNames is false if the members' default environment decides in DNS, xDS and Consul's API */
function describePlainName(concernsNames: boolean): string {
  const who = concernsNames ? 'a caller' : 'a client';
  const proxies = concernsNames
    ? ' If Traefik or Prometheus picks those instances, set MANIFEST_DEFAULT_ENVIRONMENT=all on its agent or on the members.'
    : '';
  return `After the upgrade, ${who} without an environment gets only production, and no longer the instances in staging or development. Set MANIFEST_ENVIRONMENT on each caller outside production or on its agent, or name the environment in its lookup. The variable also ends that caller's calls to production, so first share the services that it needs there. An importing Kubernetes Service needs the label chora-manifest/environment, and a client that must read all environments needs '' as its option environment.${proxies}`;
}

/** @param losers the environments whose callers get the instances without an environment only before the upgrade */
function describeFallback(
  { isSynced }: Service,
  losers: readonly Environment[],
  dependents?: Set<Place>,
): string | false {
  if (losers.length === 0) return false;
  const declared = losers.filter((each) => dependents?.has(each));
  const effect =
    declared.length > 0
      ? `Services in ${formatList(declared, { most: 3 })} depend on instances without an environment, and no longer reach them after the upgrade.`
      : 'Callers outside production may use instances without an environment, and no longer reach them after the upgrade.';
  const where = isSynced ? ' Change synced instances at their origin.' : '';
  return `${effect} Give the instances their environment, or add "${sharedKey}: true" to their metadata.${where} In a cluster without production, set the members' option default-environment instead.`;
}

/** @param lacks tells whether the clients in an environment reach no instance, neither before the upgrade nor after it */
function describeNewAlarm(
  { placed }: Service,
  lacks: (caller: Environment) => boolean,
  dependents: ReadonlySet<Place> = new Set(),
): string | false {
  // A preview raises no alarm, and a service that runs only in previews is missing already.
  if ([...placed.values()].every(({ environment }) => isPreview(environment))) return false;
  const alarmed = [...dependents].flatMap((each) => (each && !isPreview(each) && lacks(each) ? each : [])).sort();
  if (alarmed.length === 0) return false;
  return `Services in ${formatList(alarmed, { most: 3 })} depend on instances that run only in other environments, which the reports call missing after the upgrade. Start an instance beside the dependents, add "${sharedKey}: true" to the metadata of production's instances, or remove the dependency.`;
}

/** Finds the instances without an environment whose tag, or else whose host, points to one outside production. */
function describeMisplaced({ unlabelled }: Service, { hosts }: Fleet, dependents?: Set<Place>): string[] {
  const isUsedByProduction = dependents?.has('production') || dependents?.has(undefined);
  return unlabelled.flatMap(({ host, tagged, isPinned }) => {
    const beside = hosts.get(host);
    const [home] = tagged ? [tagged] : beside?.size === 1 ? beside : [];
    if (home === undefined || home === 'production') return [];
    const sign = `its tags or its host suggest ${home}`;
    if (isPinned)
      return `A candidate or a permanent instance has no environment, but ${sign}. After the upgrade, a program in ${home} cannot register it that way. Name its environment, and stop the old candidates first.`;
    if (!isUsedByProduction) return [];
    return `Production depends on an instance without an environment, but ${sign}. After the upgrade, MANIFEST_ENVIRONMENT of its program or agent moves it there. If production needs it, register it in production, and share it.`;
  });
}
