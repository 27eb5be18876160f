import { type Sliced, slice, sorting } from '../base/slices.ts';
import type { LocalEvents } from '../history/local-events.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import { membersService } from '../model/members-service.ts';
import { isNodeInstance } from '../model/nodes/nodes.ts';
import type { Problem } from '../model/overview.ts';
import type { Environment } from '../model/records.ts';
import { isInEnvironment } from '../model/selector/selector.ts';
import { isServing, isTakenAsUp, standingOf } from '../model/traffic.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { formatTimestamp } from '../registry/catalog/views.ts';
import { servingChangeOf, weighingFailedStarts } from './verdict/change.ts';
import { endMsOf, hasSucceeded, isLoss, isShortLife, leftToRestart, shortLifeMs } from './verdict/endings.ts';
import { placeOf } from './verdict/exchanges.ts';
import { findingLives } from './verdict/lives.ts';
import { earliestFailureMs, findingNotReplaced } from './verdict/replacements.ts';
import { isTerminating, startingMs } from './verdict/rollouts.ts';

export { unhealthySince } from './verdict/endings.ts';

/** How long the overview lists a service as a problem after one of its instances has crashed or expired. */
export const expiredMs = 3_600_000;

/** An instance that stops three times in this time is flapping. */
const flappingMs = 600_000;

/** Three successive crashes in this time are flapping too, however long each process lived. */
export const crashingMs = 900_000;

const upHistoryMs = 1_800_000;
const maxUpChanges = 60;

/** What went wrong with a service recently. */
export interface RecentFailures {
  /** The crashes, expiries and overdue restarts of instances that no other instance has replaced, with the latest failure first. */
  readonly expired: readonly RegistryEvent[];
  /** Maps each event in `expired` whose instance was never ready to its registration, or to `null` if nothing lacks it. */
  readonly failedStarts: ReadonlyMap<RegistryEvent, RegistryEvent | null>;
  /** The registrations of the listed instances that have never been ready, by id. */
  readonly neverReady: ReadonlyMap<string, RegistryEvent>;
  /** The ids of the listed instances that have failed, and that another instance has replaced. */
  readonly replaced: ReadonlySet<string>;
  /** Ids of the instances that stop again and again. */
  readonly flapping: ReadonlySet<string>;
  /** The environments of those instances. */
  readonly flappingIn: ReadonlySet<Environment | undefined>;
}

export const noFailures: RecentFailures = {
  expired: [],
  failedStarts: new Map(),
  neverReady: new Map(),
  replaced: new Set(),
  flapping: new Set(),
  flappingIn: new Set(),
};

/**
 * Returns whether an event lies far in the future because a leader's clock was wrong. Such an event is ignored, or it
 * would count as recent until that time has come.
 */
function isFarAhead({ atMs }: RegistryEvent, nowMs: number): boolean {
  return atMs > nowMs + expiredMs;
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
  if (listed && (yield* onlyTurningUnhealthy(listed, history, nowMs))) return noFailures;
  const events: RegistryEvent[] = [];
  const crashes: RegistryEvent[] = [];
  const stopsOf = new Map<string, RegistryEvent[]>();
  const shortLived: RegistryEvent[] = [];
  for (const event of history.ofService(service)) {
    if (slice.isOver()) yield;
    // The loop continues past an old event, because its time may be wrong and earlier events may still be recent.
    if (isFarAhead(event, nowMs)) continue;
    events.push(event);
    const isCrash = event.type === 'deregistered' && isLoss(event) && !event.instance.maintenance?.draining;
    if (isCrash && event.atMs > nowMs - crashingMs) crashes.push(event);
    if (event.atMs <= nowMs - flappingMs || !isStop(event)) continue;
    const { id } = event.instance.registration;
    const current = listed?.find(id)?.instance;
    if (isShortLife(event) && !(current && isTakenAsUp(current))) shortLived.push(event);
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
  for (const { instance } of yield* findingCrashLoops(crashes, listed)) add(instance.registration);
  return { ...(yield* findingLosses(events, listed, nowMs)), flapping, flappingIn };
}

/**
 * Returns whether serving instances have turned unhealthy, nothing has happened since, and nothing failed shortly before.
 * The history then adds nothing to the catalog. In a large incident, that is true of most services.
 */
function* onlyTurningUnhealthy(listed: ListedService, history: LocalEvents, nowMs: number): Sliced<boolean> {
  let unexplained = listed.size - listed.counts.up;
  let failedMs = nowMs;
  for (const event of history.ofService(listed.name)) {
    if (slice.isOver()) yield;
    if (unexplained-- > 0) {
      if (event.type !== 'status' || !isStop(event)) return false;
      failedMs = Math.min(failedMs, earliestFailureMs(event));
    } else if (event.atMs > failedMs || (event.previous && (countsUntilMs(event) ?? 0) > nowMs)) return false;
  }
  return true;
}

/**
 * Returns the crashes of three or more instances that each started after the previous one had crashed. The crashes of a
 * version that no longer runs are omitted, so that a rollback ends the problem.
 * @param crashes with the latest first
 */
function* findingCrashLoops(
  crashes: readonly RegistryEvent[],
  listed: ListedService | undefined,
): Sliced<readonly RegistryEvent[]> {
  const loops = new Map<string, RegistryEvent[]>();
  for (const crash of crashes.toReversed()) {
    if (slice.isOver()) yield;
    const loop = loops.get(placeOf(crash)) ?? [];
    loops.set(placeOf(crash), loop);
    const stillRuns = listed?.meets({ version: crash.instance.registration.version }) ?? true;
    if (stillRuns && crash.instance.registeredAtMs >= (loop.at(-1)?.atMs ?? 0)) loop.push(crash);
  }
  return [...loops.values()].filter(({ length }) => length >= 3).flat();
}

/** @param events the events of the service, with the latest first */
function* findingLosses(
  events: readonly RegistryEvent[],
  listed: ListedService | undefined,
  nowMs: number,
): Sliced<Omit<RecentFailures, 'flapping' | 'flappingIn'>> {
  const neverReady = new Map<string, RegistryEvent>();
  const failedStarts = new Map<RegistryEvent, RegistryEvent | null>();
  const replaced = new Set<string>();
  const gone: RegistryEvent[] = [];
  const changes: RegistryEvent[] = [];
  const registeredLater = new Set<string>();
  for (const { start, ready, failure, end } of yield* findingLives(events)) {
    if (slice.isOver()) yield;
    const id = (start ?? failure ?? end)?.instance.registration.id ?? '';
    const hasReturned = registeredLater.has(id);
    if (start) registeredLater.add(id);
    const isGone = end && end.atMs > nowMs - expiredMs && (isLoss(end) || (leftToRestart(end) && !hasReturned));
    if (start && !ready) {
      if (!end) neverReady.set(id, start);
      else if (isGone && !hasReturned) failedStarts.set(end, start);
      continue;
    }
    if (start && ready) {
      changes.push(start === ready ? start : { ...ready, type: 'registered' });
    }
    if (end) changes.push(end);
    if (isGone) gone.push(end);
    const current = failure && !end && listed?.find(id)?.instance;
    if (failure && current && standingOf(current).hasFailed) {
      gone.push(failure);
      replaced.add(id);
    }
  }
  const startsAndStops = yield* sorting(changes, (one, other) => one.revision - other.revision);
  const expired: RegistryEvent[] = [];
  const lastReady = new Map<string, number>();
  for (const event of failedStarts.size > 0 ? startsAndStops : []) {
    if (slice.isOver()) yield;
    if (event.type === 'registered') lastReady.set(placeOf(event), event.revision);
  }
  const unanswered: RegistryEvent[] = [];
  for (const { end, isMissed } of yield* weighingFailedStarts(events, new Set(failedStarts.keys()))) {
    if (slice.isOver()) yield;
    if (!isMissed) failedStarts.set(end, null);
    // A failed start that costs nothing is still mentioned, until another start succeeds.
    if (isMissed || end.revision > (lastReady.get(placeOf(end)) ?? 0)) unanswered.push(end);
  }
  for (const event of [...unanswered, ...(yield* findingNotReplaced({ expired: gone, startsAndStops }, listed))]) {
    if (slice.isOver()) yield;
    if (isLoss(event) || (leftToRestart(event) && event.atMs <= nowMs - startingMs)) expired.push(event);
    else replaced.delete(event.instance.registration.id);
  }
  return { expired, failedStarts, neverReady, replaced };
}

/**
 * Returns whether an instance that was up became unhealthy, restarted, or was deregistered right after its start.
 * Starting another version is not a failure: in an incident, somebody may deploy, roll back and deploy again within
 * minutes. Neither is a stop during a drain, which is planned work.
 */
function isStop(event: RegistryEvent): boolean {
  const { type, instance, previous } = event;
  if (!previous || !isServing(previous) || previous.presumed || isTerminating(instance)) return false;
  // A short-lived member is no crash, because a member deregisters only when an operator stops or drains it.
  if (type === 'deregistered')
    return instance.registration.name !== membersService && isShortLife(event) && !hasSucceeded(event);
  const isSameVersion = instance.registration.version === previous.registration.version;
  // A permanent instance gets a new lease only when somebody changes its registration.
  const isRestart = instance.leaseId !== previous.leaseId && isSameVersion && !instance.registration.permanent;
  return instance.status === 'unhealthy' || isRestart;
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
 * Finds the latest event up to `revision` that changed the number of serving instances; `null` if the history has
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
 * Reconstructs how many instances served over the last 30 minutes.
 * @param up the number of instances that served at `now.revision`; later events are ignored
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

/** @param environment if given, only instances in this environment count */
function upChangeOf(event: RegistryEvent, environment: Environment | undefined): number {
  return servingChangeOf(event, (each) => isInEnvironment(each.registration.metadata, environment));
}
