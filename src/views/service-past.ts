import { longStep, pace, type Sliced, sorting } from '../base/slices.ts';
import { type EventHistory, isFailure } from '../history/event-history.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import { membersService } from '../model/members-service.ts';
import type { Problem } from '../model/overview.ts';
import type { Environment } from '../model/records.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { formatTimestamp } from '../registry/catalog/views.ts';

/** How long a service is listed because of expired instances. */
export const expiredMs = 3_600_000;

/** An instance that stops three times in this time is flapping. */
const flappingMs = 600_000;

/** An instance that stops so soon after its registration has probably crashed. */
const shortLifeMs = 60_000;

const upHistoryMs = 1_800_000;
const maxUpChanges = 60;

/** A deployment registers a new instance and deregisters an old one within this time. */
const exchangeMs = 300_000;

/** Of an instance, to recognise it after a restart. Most have one to three. */
const mostAddresses = 8;

/** What went wrong with a service recently. */
export interface RecentFailures {
  /** Expired instances that no other instance replaced. Latest failure first. */
  readonly expired: readonly RegistryEvent[];
  /** Ids of the instances that stop again and again. */
  readonly flapping: ReadonlySet<string>;
}

/** The clock of its leader was wrong, so its age is unknown. It would count as recent until that time has come. */
function isFarAhead({ atMs }: RegistryEvent, nowMs: number): boolean {
  return atMs > nowMs + expiredMs;
}

/** Services of which an instance failed recently. */
export function* findingFailures(history: EventHistory, nowMs: number): Sliced<ReadonlySet<string>> {
  const services = new Set<string>();
  const { lastRevision } = history;
  for (let revision = history.startRevision; revision < lastRevision; ) {
    const event = history.at(++revision);
    const hasFailed = isFailure(event)
      ? event.atMs > nowMs - expiredMs
      : isStop(event) && event.atMs > nowMs - flappingMs;
    if (hasFailed && !isFarAhead(event, nowMs)) services.add(event.instance.registration.name);
    if (pace.isOver()) yield;
    // Some may have been forgotten in the meantime.
    revision = Math.max(revision, history.startRevision);
  }
  return services;
}

/**
 * One service can have all events of the history.
 * @param listed `undefined` if the service has no instance
 */
export function* findingFailuresOf(
  service: string,
  listed: ListedService | undefined,
  history: EventHistory,
  nowMs: number,
): Sliced<RecentFailures> {
  const expired: RegistryEvent[] = [];
  const startsAndStops: RegistryEvent[] = [];
  const stopsOf = new Map<string, RegistryEvent[]>();
  const shortLived: RegistryEvent[] = [];
  for (const event of history.ofService(service)) {
    if (pace.isOver()) yield;
    // An event with a wrong time says nothing about the age of earlier ones.
    if (event.atMs <= nowMs - expiredMs || isFarAhead(event, nowMs)) continue;
    if (event.type === 'expired') expired.push(event);
    if (['registered', 'deregistered', 'expired'].includes(event.type)) startsAndStops.push(event);
    if (event.atMs <= nowMs - flappingMs || !isStop(event)) continue;
    const { id } = event.instance.registration;
    const current = listed?.find(id)?.instance;
    if (isShortLife(event) && current?.status !== 'up') shortLived.push(event);
    const stops = stopsOf.get(id);
    if (stops) stops.push(event);
    else if (current) stopsOf.set(id, [event]);
  }
  // Without an instance that is up, nothing has recovered.
  const upAtMs = listed?.counts.up ? nowMs : null;
  const flapping = new Set<string>();
  for (const [id, stops] of stopsOf) {
    if (pace.isOver()) yield;
    if (isFlapping(stops, upAtMs)) flapping.add(id);
  }
  for (const { instance } of isFlapping(successionIn(shortLived), upAtMs) ? shortLived : []) {
    if (pace.isOver()) yield;
    flapping.add(instance.registration.id);
  }
  const past = { expired, startsAndStops: startsAndStops.reverse() };
  return { expired: yield* findingNotReplaced(past, listed), flapping };
}

/**
 * Whether an instance that was up became unhealthy, was started again, or was deregistered right after its start. To start
 * another version is no failure: in an incident, somebody may deploy, roll back and deploy again within minutes.
 */
function isStop(event: RegistryEvent): boolean {
  const { type, instance, previous } = event;
  if (previous?.status !== 'up') return false;
  // A member deregisters only when an operator stops or drains it.
  if (type === 'deregistered') return instance.registration.name !== membersService && isShortLife(event);
  const isSameVersion = instance.registration.version === previous.registration.version;
  // A permanent instance gets a new lease only when somebody changes its registration.
  const isRestart = instance.leaseId !== previous.leaseId && isSameVersion && !instance.registration.permanent;
  return instance.status === 'unhealthy' || isRestart;
}

function isShortLife(event: RegistryEvent): boolean {
  const { type, instance } = event;
  const hasStopped = type === 'deregistered' || instance.status === 'unhealthy';
  return hasStopped && endMsOf(event) < instance.registeredAtMs + shortLifeMs;
}

/** When an instance stopped. Before its first heartbeat, it may have run until that was due. */
function endMsOf({ type, instance, atMs }: RegistryEvent): number {
  if (type === 'deregistered') return atMs;
  if (instance.checks) return unhealthySince(instance);
  const { lastHeartbeatMs, registration } = instance;
  return hasSentHeartbeat(instance) ? lastHeartbeatMs : lastHeartbeatMs + registration.ttl.heartbeat_interval * 1_000;
}

/**
 * Whether there were three stops, and the next one could follow. After a rollback, it does not: a supervisor at most doubles
 * its pause before each restart.
 * @param stops latest first
 * @param upAtMs now, if an instance is up
 */
function isFlapping([latest, , third]: readonly RegistryEvent[], upAtMs: number | null): boolean {
  if (!latest || !third) return false;
  return upAtMs === null || upAtMs - latest.atMs <= Math.max(shortLifeMs, 2 * (latest.atMs - third.atMs));
}

/**
 * A process that crashes often has a new id after each start. To stop several instances at once is no crash, so this has only
 * those that started after the previous one had stopped.
 * @param shortLived latest first
 */
function successionIn(shortLived: readonly RegistryEvent[]): readonly RegistryEvent[] {
  let begunMs = Number.POSITIVE_INFINITY;
  return shortLived.filter((event) => {
    if (endMsOf(event) > begunMs) return false;
    begunMs = event.instance.registeredAtMs;
    return true;
  });
}

/** Events of a service in the last hour. */
interface PastEvents {
  /** Latest first. */
  readonly expired: readonly RegistryEvent[];
  /** Registrations, deregistrations and expiries. Oldest first. */
  readonly startsAndStops: readonly RegistryEvent[];
}

/**
 * Each instance that was added to a place after one failed there replaces it: the new instance often registers before the old
 * one expires. If the old one failed before its first heartbeat, the new one can do so, too: it only counts after its own first
 * heartbeat. Otherwise a service that crashes at each start would have no problem after each restart.
 */
function* findingNotReplaced(past: PastEvents, listed: ListedService | undefined): Sliced<readonly RegistryEvent[]> {
  if (past.expired.length === 0) return [];
  const unsorted = yield* findingTimesOfFailure(past, listed);
  const failures = yield* sorting(unsorted, (one, other) => other.failedMs - one.failedMs);
  const latest = failures[0]?.event;
  const failsAtStart = latest !== undefined && !hasSentHeartbeat(latest.instance);
  const added = yield* findingAdded(past);
  const places = new Map<string, { readonly replacing: RegistryEvent[]; candidates: number; replaced: number }>();
  const inPlaceOf = (event: RegistryEvent) => {
    const found = places.get(placeOf(event)) ?? { replacing: [], candidates: 0, replaced: 0 };
    places.set(placeOf(event), found);
    return found;
  };
  for (const event of added) {
    if (pace.isOver()) yield;
    const { instance } = event;
    const current = listed?.find(instance.registration.id)?.instance;
    const isRunning = !failsAtStart || current?.leaseId !== instance.leaseId || hasSentHeartbeat(current);
    if (isRunning) inPlaceOf(event).replacing.push(event);
  }
  const notReplaced: RegistryEvent[] = [];
  for (const { event, failedMs } of failures) {
    if (pace.isOver()) yield;
    const place = inPlaceOf(event);
    while ((place.replacing[place.candidates]?.atMs ?? 0) > failedMs) place.candidates++;
    if (place.replaced === place.candidates) notReplaced.push(event);
    else place.replaced++;
  }
  return notReplaced;
}

/** Only instances of the same environment and region can do each other's work. */
function placeOf({ instance }: RegistryEvent): string {
  const { environment = '', region = '' } = instance.registration.metadata;
  return `${environment} ${region}`;
}

/**
 * Registrations, without short jobs, and without one for each instance of the same place that was deregistered shortly before
 * or afterwards. Latest first.
 */
function* findingAdded({ startsAndStops }: PastEvents): Sliced<readonly RegistryEvent[]> {
  const unpaired = new Set<RegistryEvent>();
  const startOf = new Map<string, RegistryEvent>();
  const expiredIds = new Set<string>();
  const places = new Map<string, Record<'started' | 'stopped', RegistryEvent[]>>();
  for (const event of startsAndStops) {
    if (pace.isOver()) yield;
    const { id } = event.instance.registration;
    if (event.type === 'expired') {
      expiredIds.add(id);
      continue;
    }
    const place = placeOf(event);
    const { started, stopped } = places.get(place) ?? { started: [], stopped: [] };
    places.set(place, { started, stopped });
    if (event.type === 'registered') {
      // An instance that returns takes its own place, and not that of a deregistered one.
      if (!expiredIds.delete(id)) {
        const stop = stopped.pop();
        if (stop && isExchange(event, stop)) continue;
        started.push(event);
      }
      startOf.set(id, event);
      unpaired.add(event);
      continue;
    }
    let latest = started.at(-1);
    for (; latest && !unpaired.has(latest); latest = started.at(-1)) started.pop();
    const own = isShortLife(event) ? startOf.get(id) : undefined;
    const start = latest && isExchange(latest, event) ? latest : own;
    if (!start || !unpaired.delete(start)) stopped.push(event);
    startOf.delete(id);
  }
  return [...unpaired].reverse();
}

/** Whether one instance took the place of another. Those that started together did not replace each other. */
function isExchange(start: RegistryEvent, stop: RegistryEvent): boolean {
  const apartMs = Math.abs(stop.atMs - start.atMs);
  return apartMs < exchangeMs && apartMs < start.atMs - stop.instance.registeredAtMs;
}

/**
 * An instance failed after its last heartbeat. Without any, those that started together with it would seem to replace it.
 * Therefore it counts as running until its first heartbeat was due, unless it was started again before.
 */
function* findingTimesOfFailure(
  { expired, startsAndStops }: PastEvents,
  listed: ListedService | undefined,
): Sliced<{ readonly event: RegistryEvent; readonly failedMs: number }[]> {
  const latestStartMs = new Map<string, number>();
  const isNeeded = expired.some(({ instance }) => !hasSentHeartbeat(instance));
  for (const { type, atMs, instance } of isNeeded ? startsAndStops : []) {
    if (pace.isOver(longStep)) yield;
    if (type === 'registered') for (const key of namesOf(instance)) latestStartMs.set(key, atMs);
  }
  // All instances can have the address of a load balancer: then one still sends heartbeats after the start of another.
  for (const instance of isNeeded ? instancesOf(listed?.entries() ?? [], startsAndStops) : []) {
    if (pace.isOver(longStep)) yield;
    for (const key of namesOf(instance)) {
      const startMs = latestStartMs.get(key) ?? 0;
      if (instance.registeredAtMs < startMs && instance.lastHeartbeatMs > startMs) latestStartMs.delete(key);
    }
  }
  const failures: { readonly event: RegistryEvent; readonly failedMs: number }[] = [];
  for (const event of expired) {
    if (pace.isOver(longStep)) yield;
    const { instance } = event;
    const isRestarted = namesOf(instance).some((key) => (latestStartMs.get(key) ?? 0) > instance.lastHeartbeatMs);
    failures.push({ event, failedMs: isRestarted && !instance.checks ? instance.lastHeartbeatMs : ranUntilMs(event) });
  }
  return failures;
}

/** Checks notice a failure up to one interval late. As with heartbeats, an instance counts as running during the first one. */
function ranUntilMs(expiry: RegistryEvent): number {
  const { registration, registeredAtMs } = expiry.instance;
  if (!registration.checks) return endMsOf(expiry);
  const lateMs = Math.max(...registration.checks.map(({ interval, timeout }) => interval + timeout)) * 1_000;
  return Math.min(expiry.atMs, Math.max(registeredAtMs + lateMs, endMsOf(expiry) - lateMs));
}

function* instancesOf(...lists: readonly Iterable<{ readonly instance: Instance }>[]): Iterable<Instance> {
  for (const list of lists) for (const { instance } of list) yield instance;
}

/** A process that starts again has the same id or the same address. All instances of a service can have the same command. */
function namesOf({ registration: { id, interfaces } }: Instance): readonly string[] {
  const addresses = Object.values(interfaces).slice(0, mostAddresses);
  return [id, ...addresses.filter((each) => each.includes(':'))];
}

/** When an instance without further heartbeats becomes unhealthy, or its checks made it so, by the clock of the leader. */
export function unhealthySince({ lastHeartbeatMs, registration, checks }: Instance): number {
  const failedMs = checks?.flatMap(({ status, sinceMs }) => (status === 'critical' ? sinceMs : [])) ?? [];
  if (failedMs.length > 0) return Math.min(...failedMs);
  return lastHeartbeatMs + registration.ttl.unhealthy_after * 1_000;
}

/** Since its registration. One that needs none counts as if it had. */
function hasSentHeartbeat({ registeredAtMs, lastHeartbeatMs, registration }: Instance): boolean {
  return lastHeartbeatMs !== registeredAtMs || registration.checks !== undefined || registration.permanent === true;
}

/**
 * When instances began to stop again and again, however long ago that was.
 * @param flapping those that did so lately. Before, they can have had other ids.
 */
export function* findingFirstStop(
  service: string,
  flapping: ReadonlySet<string>,
  history: EventHistory,
  revision: number,
): Sliced<RegistryEvent | null> {
  let first: RegistryEvent | null = null;
  for (const event of history.ofService(service)) {
    if (pace.isOver()) yield;
    if (event.revision > revision || !isStop(event)) continue;
    if (!flapping.has(event.instance.registration.id) && !isShortLife(event)) continue;
    if (first && event.atMs < first.atMs - flappingMs) break;
    first = event;
  }
  return first;
}

/** The latest change up to a revision after which another number of instances was up; `null` if the history does not have it. */
export function* findingLastUpChange(
  service: string,
  history: EventHistory,
  revision: number,
  environment?: Environment,
): Sliced<RegistryEvent | null> {
  for (const event of history.ofService(service)) {
    if (pace.isOver()) yield;
    if (event.revision <= revision && upChangeOf(event, environment) !== 0) return event;
  }
  return null;
}

/** @param up instances that were up at the revision `now`. Later events do not count. */
export function* findingUpHistory(
  service: string,
  history: EventHistory,
  now: { readonly revision: number; readonly wallMs: number },
  up: number,
  environment?: Environment,
): Sliced<Problem['up_history']> {
  const beginMs = Math.max(now.wallMs - upHistoryMs, history.startMs);
  const changes: { readonly atMs: number; readonly up: number }[] = [];
  let upThen = up;
  for (const event of history.ofService(service)) {
    if (pace.isOver()) yield;
    if (event.revision > now.revision) continue;
    if (event.atMs <= beginMs || changes.length > maxUpChanges) break;
    const change = upChangeOf(event, environment);
    if (change !== 0 && changes.at(-1)?.atMs !== event.atMs) changes.push({ atMs: event.atMs, up: upThen });
    upThen -= change;
  }
  if (changes.length <= maxUpChanges) changes.push({ atMs: beginMs, up: upThen });
  return changes.reverse().map((change) => ({ at: formatTimestamp(change.atMs), up: change.up }));
}

/** @param environment only its instances count */
function upChangeOf({ type, instance, previous }: RegistryEvent, environment: Environment | undefined): number {
  const isUp = (each: Instance | null) =>
    each?.status === 'up' && (environment === undefined || each.registration.metadata.environment === environment);
  return Number(type !== 'expired' && type !== 'deregistered' && isUp(instance)) - Number(isUp(previous));
}
