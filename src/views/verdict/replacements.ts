/** Decides for which failed instances another instance now serves. */

import { longStep, type Sliced, slice, sorting } from '../../base/slices.ts';
import { needsHeartbeats } from '../../model/checks/checks.ts';
import { siteOf } from '../../model/drains/addresses.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { standingOf } from '../../model/traffic.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import {
  endMsOf,
  hasSentHeartbeat,
  hasSucceeded,
  isLoss,
  isShortLife,
  leftToRestart,
  ranUntilMs,
  wasRetired,
} from './endings.ts';
import { findingRestartsInPlace } from './restarts-in-place.ts';

/** A registration and a deregistration within this time count as one step of a rolling deployment. */
export const exchangeMs = 300_000;

/**
 * At most this many addresses of an instance are compared to recognise it after a restart. Most instances have one to
 * three.
 */
const mostAddresses = 8;

/** Events of those instances of a service that have been ready. */
interface PastEvents {
  /** The events with which instances failed or left for a restart, with the latest first. */
  readonly expired: readonly RegistryEvent[];
  /** Registrations, deregistrations and expiries, oldest first. A registration has the time at which it became ready. */
  readonly startsAndStops: readonly RegistryEvent[];
}

interface TimedFailure {
  readonly event: RegistryEvent;
  readonly failedMs: number;
}

/**
 * Returns the failures of instances that were not replaced. Each instance that was added in the same environment and
 * region after a failure replaces one failed instance, even if it registered before the failed instance expired.
 *
 * If the latest failure came before the instance's first heartbeat, a new instance counts only after its own first
 * heartbeat. Otherwise a service that crashes at each start would look healthy after each restart. A new instance that
 * has failed too always counts, because its own failure takes the place of the earlier one.
 * @param replacedBy receives the other failures, each with the registration that replaced it
 */
export function* findingNotReplaced(
  past: PastEvents,
  listed: ListedService | undefined,
  replacedBy?: Map<RegistryEvent, RegistryEvent>,
): Sliced<readonly RegistryEvent[]> {
  if (past.expired.length === 0 || !(yield* needingSearch(past))) return past.expired;
  const unsorted = yield* findingTimesOfFailure(past, listed);
  const failures = yield* sorting(
    unsorted,
    (one, other) => other.failedMs - one.failedMs || other.event.revision - one.event.revision,
  );
  const added = yield* findingAdded(past.startsAndStops, failures);
  const latest = failures[0]?.event;
  const failsAtStart = latest && latest.type !== 'deregistered' && !hasSentHeartbeat(latest.instance);
  const places = new Map<
    string,
    { readonly replacing: RegistryEvent[]; candidates: number; readonly free: RegistryEvent[] }
  >();
  const inPlaceOf = (event: RegistryEvent) => {
    const found = places.get(placeOf(event)) ?? { replacing: [], candidates: 0, free: [] };
    places.set(placeOf(event), found);
    return found;
  };
  const running = new Set<RegistryEvent>();
  for (const event of added) {
    if (slice.isOver()) yield;
    const { instance } = event;
    const current = listed?.find(instance.registration.id)?.instance;
    const isUnproven = current?.leaseId === instance.leaseId && !hasSentHeartbeat(current);
    if (!failsAtStart || !isUnproven || standingOf(current).hasFailed) running.add(event);
  }
  const open = yield* takingSuccessors(failures, running, replacedBy);
  const mayReplace = listed && open.length > 0 && running.size > 0;
  const restarted = mayReplace ? yield* findingRestartsInPlace(listed.entries(), past.expired) : undefined;
  for (const event of running) {
    if (slice.isOver()) yield;
    if (!restarted?.has(event.instance.registration.id)) inPlaceOf(event).replacing.push(event);
  }
  const notReplaced: RegistryEvent[] = [];
  for (const { event, failedMs } of open) {
    if (slice.isOver()) yield;
    const place = inPlaceOf(event);
    while (follows(place.replacing[place.candidates], event, failedMs))
      place.free.push(place.replacing[place.candidates++] as RegistryEvent);
    const earliest = place.free.pop();
    if (earliest) replacedBy?.set(event, earliest);
    else notReplaced.push(event);
  }
  const successes = yield* findingSuccesses(past);
  const lacking: RegistryEvent[] = [];
  for (const event of notReplaced) {
    if (slice.isOver()) yield;
    const place = inPlaceOf(event);
    const [earlier, success] = [place.replacing[place.candidates], successes.get(placeOf(event))];
    if (earlier && tookOverFrom(earlier, event)) {
      place.candidates++;
      replacedBy?.set(event, earlier);
    } else if (success && isLaterRun(success, event)) replacedBy?.set(event, success.end);
    else lacking.push(event);
  }
  return lacking;
}

/** Writes that have waited together, as during an election, get the same time. Their revisions then give the order. */
function follows(start: RegistryEvent | undefined, failure: RegistryEvent, failedMs: number): boolean {
  if (!start) return false;
  return start.atMs === failedMs ? start.revision > failure.revision : start.atMs > failedMs;
}

/** In a blue-green deployment, the successor serves first. The old instance is then drained, and may stop in any way. */
function tookOverFrom(start: RegistryEvent, failure: RegistryEvent): boolean {
  const { registration, registeredAtMs, maintenance } = failure.instance;
  if (!wasRetired(failure) || start.instance.registeredAtMs <= registeredAtMs) return false;
  const isNewer = start.instance.registration.version.localeCompare(registration.version, 'en', { numeric: true }) > 0;
  return isNewer || isExchange(start, { ...failure, atMs: maintenance?.drainedAtMs ?? failure.atMs });
}

/** The end of a short job that succeeded. */
interface Success {
  readonly end: RegistryEvent;
  /** When the oldest instance registered that ran at this end, which can be the job itself. */
  sinceMs: number;
  /** The id and the addresses of the job, without those of another instance that ran at this end or later. */
  readonly names: Set<string>;
}

/** Returns the latest success in each environment and region. */
function* findingSuccesses({ expired, startsAndStops }: PastEvents): Sliced<ReadonlyMap<string, Success>> {
  const successes = new Map<string, Success>();
  const others: RegistryEvent[] = [];
  const idOf = ({ instance }: RegistryEvent) => instance.registration.id;
  const ended = new Set(expired.filter(({ type }) => type !== 'deregistered').map(idOf));
  for (const event of startsAndStops.toReversed()) {
    if (slice.isOver()) yield;
    const { registeredAtMs } = event.instance;
    const success = successes.get(placeOf(event));
    if (!success) {
      if (event.type === 'registered') others.push(event);
      if (!isShortLife(event) || !hasSucceeded(event)) continue;
      successes.set(placeOf(event), { end: event, sinceMs: registeredAtMs, names: new Set(namesOf(event.instance)) });
    } else if (event.type !== 'registered') ended.add(idOf(event));
    else if (!ended.has(idOf(event)) && idOf(event) !== idOf(success.end)) {
      success.sinceMs = Math.min(success.sinceMs, registeredAtMs);
      others.push(event);
    }
  }
  for (const event of successes.size > 0 ? others : []) {
    if (slice.isOver(longStep)) yield;
    for (const name of namesOf(event.instance)) successes.get(placeOf(event))?.names.delete(name);
  }
  return successes;
}

/**
 * A failed instance counts as an earlier run of a job if it was short-lived too, or if it ran alone. If an instance from
 * before the failure still runs, the service may be no job, so the later run must have the same id or address.
 */
function isLaterRun({ end, sinceMs, names }: Success, failure: RegistryEvent): boolean {
  const isSame = namesOf(failure.instance).some((name) => names.has(name));
  const startMs = isSame ? end.instance.registeredAtMs : sinceMs;
  return startMs >= endMsOf(failure) && (isShortLife(failure) || failure.serviceSize === 0);
}

/** Returns the time after which a new instance may have replaced an unhealthy one. */
export function earliestFailureMs(failure: RegistryEvent): number {
  return failure.instance.checks ? ranUntilMs(failure) : failure.instance.lastHeartbeatMs;
}

/** In most incidents, instances have only become unhealthy, and nothing has started since. That needs no search. */
function* needingSearch({ expired, startsAndStops }: PastEvents): Sliced<boolean> {
  const start = startsAndStops.findLast(({ type }) => type === 'registered');
  for (const event of expired) {
    if (slice.isOver()) yield;
    if (event.type !== 'status' || wasRetired(event) || follows(start, event, earliestFailureMs(event))) return true;
  }
  return false;
}

/**
 * An instance with the id or the address of a failed one replaces that one, and no other.
 * @param starts with the latest first. The successors are removed from this set.
 * @returns the failures without such a successor
 */
function* takingSuccessors(
  failures: readonly TimedFailure[],
  starts: Set<RegistryEvent>,
  replacedBy: Map<RegistryEvent, RegistryEvent> | undefined,
): Sliced<readonly TimedFailure[]> {
  if (starts.size === 0) return failures;
  const keysOf = (event: RegistryEvent) => namesOf(event.instance).map((name) => `${placeOf(event)} ${name}`);
  const later = new Map<string, RegistryEvent>();
  const waiting = [...starts].reverse();
  const open: TimedFailure[] = [];
  for (const failure of failures) {
    if (slice.isOver(longStep)) yield;
    for (let start = waiting.at(-1); start && follows(start, failure.event, failure.failedMs); start = waiting.at(-1)) {
      for (const key of keysOf(start)) later.set(key, start);
      waiting.pop();
      if (slice.isOver(longStep)) yield;
    }
    const successors = keysOf(failure.event).flatMap((key) => later.get(key) ?? []);
    const successor = successors.find((start) => starts.delete(start));
    if (successor) replacedBy?.set(failure.event, successor);
    else open.push(failure);
  }
  return open;
}

/**
 * Returns a key for the environment and region of an instance. Only instances with the same key can replace each other.
 */
export function placeOf({ instance }: RegistryEvent): string {
  const { environment = '', region = '' } = instance.registration.metadata;
  return `${environment} ${region}`;
}

/** The capacity that one instance has added. If the instance stops young, the next instance can take it over. */
interface Addition {
  /** The registration that can replace an earlier failure. */
  readonly origin: RegistryEvent;
  /** The registration of the latest instance, and the time at which the first one started. */
  readonly start: RegistryEvent;
  readonly firstMs: number;
  /** True if the latest instance has the id or an address of one that had failed. */
  readonly isRepair: boolean;
}

/** An addition that a stop has undone. Only a later start shows that the stop was part of a restart. */
interface Vacancy extends Addition {
  readonly stop: RegistryEvent;
}

/**
 * Returns the registrations that added capacity, with the latest first. It omits short jobs, and each registration that
 * pairs with a deregistration shortly before or after it in the same environment and region.
 * @param failures with the latest first
 */
function* findingAdded(
  startsAndStops: readonly RegistryEvent[],
  failures: readonly TimedFailure[],
): Sliced<readonly RegistryEvent[]> {
  const unpaired = new Set<Addition>();
  const additionOf = new Map<string, Addition>();
  const vacancies = new Vacancies();
  /** Repairs that were paired with the stop of another instance. They count again if that instance returns. */
  const pairedRepairs = new Vacancies();
  const notePair = (addition: Addition, stop: RegistryEvent): void => {
    if (!addition.isRepair) return;
    const names = namesOf(addition.start.instance);
    if (!namesOf(stop.instance).some((name) => names.includes(name))) pairedRepairs.add({ ...addition, stop });
  };
  const expiredIds = new Set<string>();
  const restartingIds = new Set<string>();
  const coming = [...failures];
  /** The revision of the latest failure so far, by id and by address. */
  const failedNames = new Map<string, number>();
  const latestFailures = new Map<string, TimedFailure>();
  const places = new Map<string, { readonly started: Addition[]; readonly stopped: RegistryEvent[] }>();
  for (const event of startsAndStops) {
    if (slice.isOver(longStep)) yield;
    const { id } = event.instance.registration;
    if (isLoss(event) || leftToRestart(event)) {
      expiredIds.add(id);
      if (!isLoss(event)) restartingIds.add(id);
      continue;
    }
    const place = placeOf(event);
    const { started, stopped } = places.get(place) ?? { started: [], stopped: [] };
    places.set(place, { started, stopped });
    if (event.type === 'registered') {
      for (let next = coming.at(-1); next && follows(event, next.event, next.failedMs); next = coming.at(-1)) {
        for (const name of namesOf(next.event.instance)) failedNames.set(name, next.event.revision);
        latestFailures.set(placeOf(next.event), next);
        coming.pop();
        if (slice.isOver(longStep)) yield;
      }
      const isRepair = namesOf(event.instance).some((name) => failedNames.has(name));
      let addition: Addition = { origin: event, start: event, firstMs: event.atMs, isRepair };
      // An instance that returns after its expiry replaces itself, so it is not paired with a deregistration.
      if (!expiredIds.delete(id)) {
        const repair = pairedRepairs.takeOwn(event);
        const isRollback =
          repair && (failedNames.get(repair.start.instance.registration.id) ?? 0) > repair.start.revision;
        if (repair && !isRollback && isExchange(event, repair.stop)) {
          started.push(repair);
          unpaired.add(repair);
          continue;
        }
        let vacancy = vacancies.takeOwn(event);
        const stop = vacancy ? undefined : stopped.pop();
        if (stop && isExchange(event, stop)) {
          notePair(addition, stop);
          continue;
        }
        if (!isRepair) vacancy ??= vacancies.takeRecent(event);
        if (vacancy) addition = { ...addition, ...resumed(vacancy, event, latestFailures.get(place)) };
        started.push(addition);
      }
      // An instance that returns from its restart adds no capacity.
      if (restartingIds.delete(id)) continue;
      additionOf.set(id, addition);
      unpaired.add(addition);
      continue;
    }
    let latest = started.at(-1);
    for (; latest && !unpaired.has(latest); latest = started.at(-1)) started.pop();
    const own = additionOf.get(id);
    const undone = latest && isExchange(latest.start, event, latest.firstMs) ? latest : isShortLife(event) && own;
    if (!undone || !unpaired.delete(undone)) stopped.push(event);
    else if (undone === own) vacancies.add({ ...own, stop: event });
    else notePair(undone, event);
    additionOf.delete(id);
  }
  const origins = Array.from(unpaired, ({ origin }) => origin);
  return yield* sorting(origins.reverse(), (one, other) => other.revision - one.revision);
}

/** Capacity that existed before a failure keeps its origin through a restart, so that it cannot replace that failure. */
function resumed(
  { origin, firstMs, stop }: Vacancy,
  start: RegistryEvent,
  failure: TimedFailure | undefined,
): Pick<Addition, 'origin' | 'firstMs'> {
  const isOlder = failure && !follows(origin, failure.event, failure.failedMs);
  return { origin: isOlder ? origin : start, firstMs: isExchange(start, stop) ? firstMs : start.atMs };
}

/** Gives each vacancy to at most one new instance of its environment and region. */
class Vacancies {
  readonly #byKey = new Map<string, Vacancy[]>();
  readonly #taken = new Set<Vacancy>();

  add(vacancy: Vacancy): void {
    for (const key of [placeOf(vacancy.stop), ...this.#ownKeysOf(vacancy.stop)]) {
      const list = this.#byKey.get(key) ?? [];
      this.#byKey.set(key, list);
      list.push(vacancy);
    }
  }

  /** Takes the latest vacancy with the id of the new instance, or else with its addresses. */
  takeOwn(start: RegistryEvent): Vacancy | undefined {
    if (this.#byKey.size === 0) return undefined;
    const [byId, byAddresses] = this.#ownKeysOf(start);
    return this.#take(this.#latest(byId) ?? this.#latest(byAddresses));
  }

  takeRecent(start: RegistryEvent): Vacancy | undefined {
    const latest = this.#latest(placeOf(start));
    return latest && isExchange(start, latest.stop) ? this.#take(latest) : undefined;
  }

  #ownKeysOf(event: RegistryEvent): readonly [string, string] {
    const [id, ...addresses] = namesOf(event.instance);
    return [`${placeOf(event)} ${id}`, `${placeOf(event)} ${addresses.join(' ') || id}`];
  }

  #latest(key: string): Vacancy | undefined {
    const list = this.#byKey.get(key) ?? [];
    while (this.#taken.has(list.at(-1) as Vacancy)) list.pop();
    return list.at(-1);
  }

  #take(vacancy: Vacancy | undefined): Vacancy | undefined {
    if (vacancy) this.#taken.add(vacancy);
    return vacancy;
  }
}

/**
 * Returns whether the started instance replaced the stopped instance. Instances that started together did not replace
 * each other.
 * @param firstMs the time of the first start, if the started instance was restarted
 */
function isExchange(start: RegistryEvent, stop: RegistryEvent, firstMs = start.atMs): boolean {
  const apartMs = Math.abs(stop.atMs - start.atMs);
  return apartMs < exchangeMs && apartMs < firstMs - stop.instance.registeredAtMs;
}

/**
 * Estimates when each expired instance failed, which is normally at its last heartbeat. An instance that never sent a
 * heartbeat counts as running until its first heartbeat was due, unless it was restarted earlier. Otherwise the
 * instances that started together with it would seem to have replaced it.
 */
function* findingTimesOfFailure(
  { expired, startsAndStops }: PastEvents,
  listed: ListedService | undefined,
): Sliced<TimedFailure[]> {
  const latestStartMs = new Map<string, number>();
  const isNeeded = expired.some(({ instance }) => !hasSentHeartbeat(instance));
  for (const { type, atMs, instance } of isNeeded ? startsAndStops : []) {
    if (slice.isOver(longStep)) yield;
    if (type === 'registered') for (const key of namesOf(instance)) latestStartMs.set(key, atMs);
  }
  // A shared address, such as that of a load balancer, does not indicate a restart. It is recognised by an older
  // instance that still sends heartbeats after a newer instance with that address has started.
  for (const instance of isNeeded ? instancesOf(listed?.entries() ?? [], startsAndStops) : []) {
    if (slice.isOver(longStep)) yield;
    for (const key of namesOf(instance)) {
      const startMs = latestStartMs.get(key) ?? 0;
      if (instance.registeredAtMs < startMs && instance.lastHeartbeatMs > startMs) latestStartMs.delete(key);
    }
  }
  const readyMs = new Map<string, number>();
  const lifeOf = ({ registration, registeredAtMs }: Instance) => `${registration.id} ${registeredAtMs}`;
  for (const { type, atMs, instance } of startsAndStops) {
    if (slice.isOver()) yield;
    if (type === 'registered' && instance.checks) readyMs.set(lifeOf(instance), atMs);
  }
  const hasCrash = expired.some(({ type }) => type === 'deregistered');
  const crashedMs = yield* findingLateCrashes(hasCrash ? startsAndStops : []);
  const failures: TimedFailure[] = [];
  for (const event of expired) {
    if (slice.isOver(longStep)) yield;
    const { instance } = event;
    const isRestarted = namesOf(instance).some((key) => (latestStartMs.get(key) ?? 0) > instance.lastHeartbeatMs);
    const expiredAtMs =
      isRestarted && !instance.checks && !instance.registration.source
        ? instance.lastHeartbeatMs
        : ranUntilMs(event, readyMs.get(lifeOf(instance)));
    failures.push({
      event,
      failedMs: event.type === 'deregistered' ? (crashedMs.get(event) ?? event.atMs) : expiredAtMs,
    });
  }
  return failures;
}

/**
 * The report of a crash can arrive after the registration of the next process. If that process has the address of the
 * crashed one, which has shown no sign of life since, the crash came first. Maps each such report to that earlier time.
 */
function* findingLateCrashes(startsAndStops: readonly RegistryEvent[]): Sliced<ReadonlyMap<RegistryEvent, number>> {
  const crashedMs = new Map<RegistryEvent, number>();
  const latestStarts = new Map<string, RegistryEvent>();
  for (const event of startsAndStops) {
    if (slice.isOver(longStep)) yield;
    const { registration, lastHeartbeatMs } = event.instance;
    const site = siteOf(registration);
    if (site === undefined) continue;
    if (event.type === 'registered') latestStarts.set(site, event);
    const start = latestStarts.get(site);
    if (!start || event.type !== 'deregistered' || !isLoss(event)) continue;
    if (start.instance.registration.id === registration.id || !isExchange(start, event)) continue;
    const aliveMs = needsHeartbeats(registration) ? lastHeartbeatMs : ranUntilMs(event);
    if (start.atMs > aliveMs) crashedMs.set(event, start.atMs - 1);
  }
  return crashedMs;
}

function* instancesOf(...lists: readonly Iterable<{ readonly instance: Instance }>[]): Iterable<Instance> {
  for (const list of lists) for (const { instance } of list) yield instance;
}

/**
 * Returns the id and the network addresses by which a restarted process is recognised. Commands are omitted, because
 * all instances of a service can have the same command.
 */
export function namesOf({ registration: { id, interfaces } }: Instance): readonly string[] {
  const addresses = Object.values(interfaces).slice(0, mostAddresses);
  return [id, ...addresses.filter((each) => each.includes(':'))];
}
