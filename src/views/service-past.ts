import { longStep, type Sliced, slice, sorting } from '../base/slices.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { isCrashReason, readReason } from '../model/causes/recorded-reasons.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import { holdersOf } from '../model/maintenance.ts';
import { membersService } from '../model/members-service.ts';
import { isNodeInstance } from '../model/nodes/nodes.ts';
import type { Problem } from '../model/overview.ts';
import type { Environment } from '../model/records.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { formatTimestamp } from '../registry/catalog/views.ts';
import { isTerminating, startingMs } from './verdict/rollouts.ts';

/** How long the overview lists a service as a problem after one of its instances has crashed or expired. */
export const expiredMs = 3_600_000;

/** An instance that stops three times in this time is flapping. */
const flappingMs = 600_000;

/** An instance that stops so soon after its registration has probably crashed. */
const shortLifeMs = 60_000;

const upHistoryMs = 1_800_000;
const maxUpChanges = 60;

/** A registration and a deregistration within this time count as one step of a rolling deployment. */
const exchangeMs = 300_000;

/**
 * At most this many addresses of an instance are compared to recognise it after a restart. Most instances have one to
 * three.
 */
const mostAddresses = 8;

/** What went wrong with a service recently. */
export interface RecentFailures {
  /** The crashes, expiries and overdue restarts of instances that no other instance has replaced, with the latest failure first. */
  readonly expired: readonly RegistryEvent[];
  /** Ids of the instances that stop again and again. */
  readonly flapping: ReadonlySet<string>;
  /** The environments of those instances. */
  readonly flappingIn: ReadonlySet<Environment | undefined>;
}

/**
 * Returns whether an event lies far in the future because a leader's clock was wrong. Such an event is ignored, or it
 * would count as recent until that time has come.
 */
function isFarAhead({ atMs }: RegistryEvent, nowMs: number): boolean {
  return atMs > nowMs + expiredMs;
}

/** Returns whether an instance left the catalog because it crashed or expired. */
function isLoss({ type, reason }: RegistryEvent): boolean {
  return type === 'expired' || (type === 'deregistered' && isCrashReason(readReason(reason)));
}

/** Returns whether an instance left during a safe restart, so that it is expected to register again. */
function leftToRestart({ type, previous }: RegistryEvent): boolean {
  return type === 'deregistered' && holdersOf(previous?.maintenance).includes('restart');
}

/** Returns until when an event can make its service a problem, or `null` if it is no failure. */
export function countsUntilMs(event: RegistryEvent): number | null {
  if (isNodeInstance(event.instance.registration)) return null;
  if (isLoss(event) || leftToRestart(event)) return event.atMs + expiredMs;
  return isStop(event) ? event.atMs + flappingMs : null;
}

export function isRecentLoss(event: RegistryEvent, nowMs: number): boolean {
  return event.atMs > nowMs - expiredMs && !isFarAhead(event, nowMs) && isLoss(event);
}

/**
 * Finds the expired and the flapping instances of a service. It works in slices, because all events of the history can
 * belong to one service.
 * @param listed the service in the catalog; `undefined` if it has no instance
 */
export function* findingFailuresOf(
  service: string,
  listed: ListedService | undefined,
  history: LocalEvents,
  nowMs: number,
): Sliced<RecentFailures> {
  const expired: RegistryEvent[] = [];
  const startsAndStops: RegistryEvent[] = [];
  const stopsOf = new Map<string, RegistryEvent[]>();
  const shortLived: RegistryEvent[] = [];
  const registeredLater = new Set<string>();
  for (const event of history.ofService(service)) {
    if (slice.isOver()) yield;
    // The loop continues past an old event, because its time may be wrong and earlier events may still be recent.
    if (event.atMs <= nowMs - expiredMs || isFarAhead(event, nowMs)) continue;
    const { id } = event.instance.registration;
    const isOverdue = leftToRestart(event) && event.atMs <= nowMs - startingMs && !registeredLater.has(id);
    if (isLoss(event) || isOverdue) expired.push(event);
    if (event.type === 'registered') registeredLater.add(id);
    if (['registered', 'deregistered', 'expired'].includes(event.type)) startsAndStops.push(event);
    if (event.atMs <= nowMs - flappingMs || !isStop(event)) continue;
    const current = listed?.find(id)?.instance;
    if (isShortLife(event) && current?.status !== 'up') shortLived.push(event);
    const stops = stopsOf.get(id);
    if (stops) stops.push(event);
    else if (current) stopsOf.set(id, [event]);
  }
  // Flapping can end only while an instance is up. Otherwise the service has not recovered.
  const upAtMs = listed?.counts.up ? nowMs : null;
  const flapping = new Set<string>();
  const flappingIn = new Set<Environment | undefined>();
  const add = ({ id, metadata }: Instance['registration']) => {
    flapping.add(id);
    flappingIn.add(metadata.environment);
  };
  for (const stops of stopsOf.values()) {
    if (slice.isOver()) yield;
    if (stops[0] && isFlapping(stops, upAtMs)) add(stops[0].instance.registration);
  }
  for (const { instance } of isFlapping(successionIn(shortLived), upAtMs) ? shortLived : []) {
    if (slice.isOver()) yield;
    add(instance.registration);
  }
  const past = { expired, startsAndStops: startsAndStops.reverse() };
  return { expired: yield* findingNotReplaced(past, listed), flapping, flappingIn };
}

/**
 * Returns whether an instance that was up became unhealthy, restarted, or was deregistered right after its start.
 * Starting another version is not a failure: in an incident, somebody may deploy, roll back and deploy again within
 * minutes. Neither is a stop during a drain, which is planned work.
 */
function isStop(event: RegistryEvent): boolean {
  const { type, instance, previous } = event;
  if (previous?.status !== 'up' || previous.maintenance?.draining || isTerminating(instance)) return false;
  // A short-lived member is no crash, because a member deregisters only when an operator stops or drains it.
  if (type === 'deregistered')
    return instance.registration.name !== membersService && isShortLife(event) && !hasSucceeded(event);
  const isSameVersion = instance.registration.version === previous.registration.version;
  // A permanent instance gets a new lease only when somebody changes its registration.
  const isRestart = instance.leaseId !== previous.leaseId && isSameVersion && !instance.registration.permanent;
  return instance.status === 'unhealthy' || isRestart;
}

/** Returns whether the process ended with exit code 0, as a short job does. */
function hasSucceeded(deregistration: RegistryEvent): boolean {
  const reason = readReason(deregistration.reason);
  return reason?.kind === 'exit' && !isCrashReason(reason);
}

function isShortLife(event: RegistryEvent): boolean {
  const { type, instance } = event;
  const hasStopped = type === 'deregistered' || instance.status === 'unhealthy';
  return hasStopped && endMsOf(event) < instance.registeredAtMs + shortLifeMs;
}

/**
 * Estimates when an instance stopped. An instance that never sent a heartbeat may have run until its first heartbeat
 * was due.
 */
function endMsOf({ type, instance, atMs }: RegistryEvent): number {
  if (type === 'deregistered' || instance.registration.source) return atMs;
  if (instance.checks) return unhealthySince(instance);
  const { lastHeartbeatMs, registration } = instance;
  return hasSentHeartbeat(instance) ? lastHeartbeatMs : lastHeartbeatMs + registration.ttl.heartbeat_interval * 1_000;
}

/**
 * Returns whether there were three stops and another stop is still likely. A supervisor at most doubles its delay
 * before each restart, so a longer quiet time means that the problem is fixed, for example by a rollback.
 * @param stops the stops, with the latest first
 * @param upAtMs the current time if an instance is up, and otherwise `null`
 */
function isFlapping([latest, , third]: readonly RegistryEvent[], upAtMs: number | null): boolean {
  if (!latest || !third) return false;
  return upAtMs === null || upAtMs - latest.atMs <= Math.max(shortLifeMs, 2 * (latest.atMs - third.atMs));
}

/**
 * Returns the short-lived instances that each started after the previous one had stopped. That is the pattern of a
 * crashing process that gets a new id at each start. Several instances that stop together are no crash loop.
 * @param shortLived the stops of short-lived instances, with the latest first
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
  /** The crashes and expiries, with the latest first. */
  readonly expired: readonly RegistryEvent[];
  /** Registrations, deregistrations and expiries. Oldest first. */
  readonly startsAndStops: readonly RegistryEvent[];
}

/**
 * Returns the expiries of instances that were not replaced. Each instance that was added in the same environment and
 * region after a failure replaces one failed instance, even if it registered before the failed instance expired.
 *
 * If the latest failure came before the instance's first heartbeat, a new instance counts only after its own first
 * heartbeat. Otherwise a service that crashes at each start would look healthy after each restart.
 */
function* findingNotReplaced(past: PastEvents, listed: ListedService | undefined): Sliced<readonly RegistryEvent[]> {
  if (past.expired.length === 0) return [];
  const unsorted = yield* findingTimesOfFailure(past, listed);
  const failures = yield* sorting(unsorted, (one, other) => other.failedMs - one.failedMs);
  const latest = failures[0]?.event;
  const failsAtStart = latest?.type === 'expired' && !hasSentHeartbeat(latest.instance);
  const added = yield* findingAdded(past);
  const places = new Map<string, { readonly replacing: RegistryEvent[]; candidates: number; replaced: number }>();
  const inPlaceOf = (event: RegistryEvent) => {
    const found = places.get(placeOf(event)) ?? { replacing: [], candidates: 0, replaced: 0 };
    places.set(placeOf(event), found);
    return found;
  };
  for (const event of added) {
    if (slice.isOver()) yield;
    const { instance } = event;
    const current = listed?.find(instance.registration.id)?.instance;
    const isRunning = !failsAtStart || current?.leaseId !== instance.leaseId || hasSentHeartbeat(current);
    if (isRunning) inPlaceOf(event).replacing.push(event);
  }
  const notReplaced: RegistryEvent[] = [];
  for (const { event, failedMs } of failures) {
    if (slice.isOver()) yield;
    const place = inPlaceOf(event);
    while ((place.replacing[place.candidates]?.atMs ?? 0) > failedMs) place.candidates++;
    if (place.replaced === place.candidates) notReplaced.push(event);
    else place.replaced++;
  }
  return notReplaced;
}

/**
 * Returns a key for the environment and region of an instance. Only instances with the same key can replace each other.
 */
function placeOf({ instance }: RegistryEvent): string {
  const { environment = '', region = '' } = instance.registration.metadata;
  return `${environment} ${region}`;
}

/**
 * Returns the registrations that added capacity, with the latest first. It omits short jobs, and each registration that
 * pairs with a deregistration shortly before or after it in the same environment and region.
 */
function* findingAdded({ startsAndStops }: PastEvents): Sliced<readonly RegistryEvent[]> {
  const unpaired = new Set<RegistryEvent>();
  const startOf = new Map<string, RegistryEvent>();
  const expiredIds = new Set<string>();
  const restartingIds = new Set<string>();
  const places = new Map<string, Record<'started' | 'stopped', RegistryEvent[]>>();
  for (const event of startsAndStops) {
    if (slice.isOver()) yield;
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
      // An instance that returns after its expiry replaces itself, so it is not paired with a deregistration.
      if (!expiredIds.delete(id)) {
        const stop = stopped.pop();
        if (stop && isExchange(event, stop)) continue;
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
): Sliced<{ readonly event: RegistryEvent; readonly failedMs: number }[]> {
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
  const failures: { readonly event: RegistryEvent; readonly failedMs: number }[] = [];
  for (const event of expired) {
    if (slice.isOver(longStep)) yield;
    const { instance } = event;
    const isRestarted = namesOf(instance).some((key) => (latestStartMs.get(key) ?? 0) > instance.lastHeartbeatMs);
    const expiredAtMs = isRestarted && !instance.checks ? instance.lastHeartbeatMs : ranUntilMs(event);
    failures.push({ event, failedMs: event.type === 'expired' ? expiredAtMs : event.atMs });
  }
  return failures;
}

/**
 * Estimates until when an expired instance ran. Checks notice a failure up to one interval and one timeout late. As
 * with heartbeats, an instance counts as running during its first interval.
 */
function ranUntilMs(expiry: RegistryEvent): number {
  const { registration, registeredAtMs } = expiry.instance;
  if (!registration.checks) return endMsOf(expiry);
  const lateMs = Math.max(...registration.checks.map(({ interval, timeout }) => interval + timeout)) * 1_000;
  return Math.min(expiry.atMs, Math.max(registeredAtMs + lateMs, endMsOf(expiry) - lateMs));
}

function* instancesOf(...lists: readonly Iterable<{ readonly instance: Instance }>[]): Iterable<Instance> {
  for (const list of lists) for (const { instance } of list) yield instance;
}

/**
 * Returns the id and the network addresses by which a restarted process is recognised. Commands are omitted, because
 * all instances of a service can have the same command.
 */
function namesOf({ registration: { id, interfaces } }: Instance): readonly string[] {
  const addresses = Object.values(interfaces).slice(0, mostAddresses);
  return [id, ...addresses.filter((each) => each.includes(':'))];
}

/**
 * Returns when an instance's checks made it unhealthy, or otherwise when it becomes unhealthy without a further
 * heartbeat. The time is by the leader's clock. Only the history knows when the instance of a source became unhealthy,
 * so the result for such an instance is the earliest possible time.
 */
export function unhealthySince({ lastHeartbeatMs, registration, checks }: Instance): number {
  if (registration.source) return lastHeartbeatMs;
  const failedMs = checks?.flatMap(({ status, sinceMs }) => (status === 'critical' ? sinceMs : [])) ?? [];
  if (failedMs.length > 0) return Math.min(...failedMs);
  return lastHeartbeatMs + registration.ttl.unhealthy_after * 1_000;
}

/**
 * Returns whether an instance has sent a heartbeat since its registration. It is also true for permanent instances,
 * instances with checks and instances of a source.
 */
function hasSentHeartbeat({ registeredAtMs, lastHeartbeatMs, registration }: Instance): boolean {
  return (
    lastHeartbeatMs !== registeredAtMs || Boolean(registration.checks || registration.permanent || registration.source)
  );
}

/**
 * Finds the stop with which the current flapping began, however long ago that was.
 * @param flapping the ids of the instances that flapped recently; earlier stops can have other ids
 */
export function* findingFirstStop(
  service: string,
  flapping: ReadonlySet<string>,
  history: LocalEvents,
  revision: number,
): Sliced<RegistryEvent | null> {
  let first: RegistryEvent | null = null;
  for (const event of history.ofService(service)) {
    if (slice.isOver()) yield;
    if (event.revision > revision || !isStop(event)) continue;
    if (!flapping.has(event.instance.registration.id) && !isShortLife(event)) continue;
    if (first && event.atMs < first.atMs - flappingMs) break;
    first = event;
  }
  return first;
}

/**
 * Finds the latest event up to `revision` that changed the number of instances that are up; `null` if the history has
 * none.
 */
export function* findingLastUpChange(
  service: string,
  history: LocalEvents,
  revision: number,
  environment?: Environment,
): Sliced<RegistryEvent | null> {
  for (const event of history.ofService(service)) {
    if (slice.isOver()) yield;
    if (event.revision <= revision && upChangeOf(event, environment) !== 0) return event;
  }
  return null;
}

/**
 * Reconstructs how many instances were up over the last 30 minutes.
 * @param up the number of instances that were up at `now.revision`; later events are ignored
 */
export function* findingUpHistory(
  service: string,
  history: LocalEvents,
  now: { readonly revision: number; readonly wallMs: number },
  up: number,
  environment?: Environment,
): Sliced<Problem['up_history']> {
  const beginMs = Math.max(now.wallMs - upHistoryMs, history.startMs);
  const changes: { readonly atMs: number; readonly up: number }[] = [];
  let upThen = up;
  for (const event of history.ofService(service)) {
    if (slice.isOver()) yield;
    if (event.revision > now.revision) continue;
    if (event.atMs <= beginMs || changes.length > maxUpChanges) break;
    const change = upChangeOf(event, environment);
    if (change !== 0 && changes.at(-1)?.atMs !== event.atMs) changes.push({ atMs: event.atMs, up: upThen });
    upThen -= change;
  }
  if (changes.length <= maxUpChanges) changes.push({ atMs: beginMs, up: upThen });
  return changes.reverse().map((change) => ({ at: formatTimestamp(change.atMs), up: change.up }));
}

/**
 * Returns by how much an event changed the number of instances that are up: 1, 0 or -1.
 * @param environment if given, only instances in this environment count
 */
function upChangeOf({ type, instance, previous }: RegistryEvent, environment: Environment | undefined): number {
  const isUp = (each: Instance | null) =>
    each?.status === 'up' && (environment === undefined || each.registration.metadata.environment === environment);
  return Number(type !== 'expired' && type !== 'deregistered' && isUp(instance)) - Number(isUp(previous));
}
