/** Decides for which failed instances another instance now serves. */

import { longStep, type Sliced, slice, sorting } from '../../base/slices.ts';
import { needsHeartbeats } from '../../model/checks/checks.ts';
import { siteOf } from '../../model/drains/addresses.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { standingOf } from '../../model/traffic.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import { findingAdded } from './additions.ts';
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
import { follows, isExchange, namesOf, placeOf, type TimedFailure } from './exchanges.ts';
import { findingRestartsInPlace } from './restarts-in-place.ts';

/** Events of those instances of a service that have been ready. */
interface PastEvents {
  /** The events with which instances failed or left for a restart, with the latest first. */
  readonly expired: readonly RegistryEvent[];
  /** Registrations, deregistrations and expiries, oldest first. A registration has the time at which it became ready. */
  readonly startsAndStops: readonly RegistryEvent[];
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
  replacedBy: Map<RegistryEvent, RegistryEvent> = new Map(),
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
    if (earliest) replacedBy.set(event, earliest);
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
      replacedBy.set(event, earlier);
    } else if (success && isLaterRun(success, event)) replacedBy.set(event, success.end);
    else lacking.push(event);
  }
  return yield* blamingAbsent(lacking, past, replacedBy);
}

/**
 * An added instance can replace any earlier failure. This function moves such a replacement from an instance that has
 * never returned to one that runs again, so that the reports name the absent one. The number of failures stays the same.
 */
function* blamingAbsent(
  lacking: readonly RegistryEvent[],
  { startsAndStops }: PastEvents,
  replacedBy: Map<RegistryEvent, RegistryEvent>,
): Sliced<readonly RegistryEvent[]> {
  if (lacking.length === 0 || replacedBy.size === 0) return lacking;
  const latest = new Map<string, RegistryEvent>();
  for (const event of startsAndStops) {
    if (slice.isOver(longStep)) yield;
    for (const key of keysOf(event)) latest.set(key, event);
  }
  const newsOf = (failure: RegistryEvent): RegistryEvent[] =>
    keysOf(failure)
      .flatMap((key) => latest.get(key) ?? [])
      .filter(({ revision }) => revision > failure.revision);
  /** The replaced failures of each place whose instances have not returned, with the latest last. */
  const absent = new Map<string, (readonly [failure: RegistryEvent, start: RegistryEvent])[]>();
  for (const [failure, start] of [...replacedBy].reverse()) {
    if (slice.isOver(longStep)) yield;
    const isOwnStart = keysOf(start).some((key) => keysOf(failure).includes(key));
    if (start.type !== 'registered' || isOwnStart || wasRetired(failure) || leftToRestart(failure)) continue;
    if (newsOf(failure).length > 0) continue;
    const ofPlace = absent.get(placeOf(failure)) ?? [];
    absent.set(placeOf(failure), ofPlace);
    ofPlace.push([failure, start]);
  }
  const blamed: RegistryEvent[] = [];
  for (const event of lacking) {
    if (slice.isOver(longStep)) yield;
    const ofPlace = absent.get(placeOf(event)) ?? [];
    const [other, start] = ofPlace.at(-1) ?? [];
    const isBack = newsOf(event).some(({ type }) => type === 'registered');
    if (isBack && other && start && start.revision > event.revision && !leftToRestart(event)) {
      ofPlace.pop();
      replacedBy.delete(other);
      replacedBy.set(event, start);
      blamed.push(other);
    } else blamed.push(event);
  }
  return blamed;
}

function keysOf(event: RegistryEvent): string[] {
  return namesOf(event.instance).map((name) => `${placeOf(event)} ${name}`);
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
  replacedBy: Map<RegistryEvent, RegistryEvent>,
): Sliced<readonly TimedFailure[]> {
  if (starts.size === 0) return failures;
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
    if (successor) replacedBy.set(failure.event, successor);
    else open.push(failure);
  }
  return open;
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
