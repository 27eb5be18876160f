/** Decides for which failed instances another instance now serves. */

import { longStep, type Sliced, slice, sorting } from '../../base/slices.ts';
import { needsHeartbeats } from '../../model/checks/checks.ts';
import { siteOf } from '../../model/drains/addresses.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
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
 * heartbeat. Otherwise a service that crashes at each start would look healthy after each restart.
 * @param replacedBy receives the other failures, each with the registration that replaced it
 */
export function* findingNotReplaced(
  past: PastEvents,
  listed: ListedService | undefined,
  replacedBy?: Map<RegistryEvent, RegistryEvent>,
): Sliced<readonly RegistryEvent[]> {
  if (past.expired.length === 0 || !(yield* needingSearch(past))) return past.expired;
  const added = yield* findingAdded(past);
  const unsorted = yield* findingTimesOfFailure(past, listed);
  const failures = yield* sorting(
    unsorted,
    (one, other) => other.failedMs - one.failedMs || other.event.revision - one.event.revision,
  );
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
    const isRunning = !failsAtStart || current?.leaseId !== instance.leaseId || hasSentHeartbeat(current);
    if (isRunning) running.add(event);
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
    } else if (success && isLaterRun(success, event)) replacedBy?.set(event, success);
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

/** Returns the end of the latest short job that succeeded in each environment and region. */
function* findingSuccesses({ startsAndStops }: PastEvents): Sliced<ReadonlyMap<string, RegistryEvent>> {
  const successes = new Map<string, RegistryEvent>();
  for (const event of startsAndStops) {
    if (slice.isOver()) yield;
    if (isShortLife(event) && hasSucceeded(event)) successes.set(placeOf(event), event);
  }
  return successes;
}

/** A failed instance counts as an earlier run of a job if it was short-lived too, or if it ran alone. */
function isLaterRun(success: RegistryEvent, failure: RegistryEvent): boolean {
  return success.instance.registeredAtMs >= endMsOf(failure) && (isShortLife(failure) || failure.serviceSize === 0);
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

/**
 * Returns the registrations that added capacity, with the latest first. It omits short jobs, and each registration that
 * pairs with a deregistration shortly before or after it in the same environment and region.
 */
function* findingAdded({ expired, startsAndStops }: PastEvents): Sliced<readonly RegistryEvent[]> {
  const unpaired = new Set<RegistryEvent>();
  const startOf = new Map<string, RegistryEvent>();
  const firstFailure = expired.reduce((first, { revision }) => Math.min(first, revision), Number.POSITIVE_INFINITY);
  /** The addresses of short-lived instances from before the failures. One that returns was restarted, and was no job. */
  const vacated = new Set<string>();
  /** An instance can also return with its id at other addresses. */
  const vacatedBy = new Map<string, string>();
  const addressesOf = ({ instance }: RegistryEvent) => namesOf(instance).slice(1).join(' ') || instance.registration.id;
  const expiredIds = new Set<string>();
  const restartingIds = new Set<string>();
  const failedNames = new Set<string>();
  let firstFailureMs = Number.POSITIVE_INFINITY;
  for (const event of expired) {
    if (slice.isOver(longStep)) yield;
    for (const name of namesOf(event.instance)) failedNames.add(name);
    firstFailureMs = Math.min(firstFailureMs, earliestFailureMs(event));
  }
  const places = new Map<string, Record<'started' | 'stopped' | 'stoppedYoung', RegistryEvent[]>>();
  for (const event of startsAndStops) {
    if (slice.isOver()) yield;
    const { id } = event.instance.registration;
    if (isLoss(event) || leftToRestart(event)) {
      expiredIds.add(id);
      if (!isLoss(event)) restartingIds.add(id);
      continue;
    }
    const place = placeOf(event);
    const { started, stopped, stoppedYoung } = places.get(place) ?? { started: [], stopped: [], stoppedYoung: [] };
    places.set(place, { started, stopped, stoppedYoung });
    if (event.type === 'registered') {
      // An instance that returns after its expiry replaces itself, so it is not paired with a deregistration.
      if (!expiredIds.delete(id)) {
        if (vacated.delete(vacatedBy.get(id) ?? addressesOf(event))) continue;
        const stop = stopped.pop();
        if (stop && isExchange(event, stop)) continue;
        const isSuccessor = namesOf(event.instance).some((name) => failedNames.has(name));
        let young = isSuccessor ? undefined : stoppedYoung.pop();
        while (young && !vacated.has(addressesOf(young))) young = stoppedYoung.pop();
        if (young && isExchange(event, young) && vacated.delete(addressesOf(young))) continue;
        started.push(event);
      }
      // An instance that returns from its restart adds no capacity.
      if (restartingIds.delete(id)) continue;
      startOf.set(id, event);
      unpaired.add(event);
      continue;
    }
    let latest = started.at(-1);
    for (; latest && !unpaired.has(latest); latest = started.at(-1)) started.pop();
    const own = isShortLife(event) ? startOf.get(id) : undefined;
    const start = latest && isExchange(latest, event) ? latest : own;
    if (!start || !unpaired.delete(start)) stopped.push(event);
    else if (start === own && own.revision < firstFailure) {
      vacated.add(addressesOf(event));
      vacatedBy.set(id, addressesOf(event));
      // It served when the failures began, so a start with another id and address only makes up for this stop.
      if (event.atMs >= firstFailureMs && !hasSucceeded(event)) stoppedYoung.push(event);
    }
    startOf.delete(id);
  }
  return [...unpaired].reverse();
}

/**
 * Returns whether the started instance replaced the stopped instance. Instances that started together did not replace
 * each other.
 */
function isExchange(start: RegistryEvent, stop: RegistryEvent): boolean {
  const apartMs = Math.abs(stop.atMs - start.atMs);
  return apartMs < exchangeMs && apartMs < start.atMs - stop.instance.registeredAtMs;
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
