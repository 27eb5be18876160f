/*
 * `next` is the only function that applies the rules of a roster. It depends only on its arguments, and reads neither a
 * clock nor the history. It changes the roster in place, because copying would make a mass failure cost quadratic time.
 *
 * The comments cite the rules of docs/internals/roster.md. The count of serving instances is exact, but the rest guesses:
 * `placeFor` and `claim` guess which vacancy an instance fills, `arrive` whether it is surplus, and `boot` why one stopped.
 */

import type { VacancyKind } from '../../shared/model/verdict.ts';
import { flappingMs, isBystander, isEndedBy, withFailure, withRecentFailures } from './crash-loops.ts';
import type { InstanceObservation } from './observations.ts';
import type { Occupant } from './places.ts';
import { graceMs, isGone, isLost, lapseMs, memoryMs, type Roster, type Vacancy } from './roster.ts';
import { togetherMs } from './serving-sites.ts';

/** `expect` adds at most this many empty places to a roster. */
export const maxExpectedPlaces = 1_000;

export type Input = { readonly atMs: number } & (
  | ({
      readonly type: 'arrival';
      readonly version: string;
      readonly registeredAtMs: number;
      /** The instance has recovered through a heartbeat, which proves that its own process runs. */
      readonly isAlive: boolean;
      /** It is false below `serversLevel`. */
      readonly notesDrains?: boolean;
      /** True if the instance is one of the workers of a server. It is false below `serversLevel`. */
      readonly isWorker?: boolean;
    } & Occupant)
  /** The instance does not serve after the event. `hasServed` says whether it did before. */
  | {
      readonly type: 'absence';
      readonly seen: InstanceObservation;
      readonly hasServed: boolean;
      /** The time of its last heartbeat. It is absent if the instance sends none, and below `serversLevel`. */
      readonly heartbeatMs?: number | undefined;
      /** Whether it is one of the workers of a server, which all drain together. */
      readonly isWorker?: boolean | undefined;
      /** It is false below `serversLevel`. */
      readonly marksBystanders?: boolean;
      /** Whether its host agent has removed it, because a new id has taken its address. It is false below `processesLevel`. */
      readonly isReplaced?: boolean;
    }
  /** A source has begun to delete an instance that is unhealthy, and that did not serve before either. */
  | { readonly type: 'eviction'; readonly seen: InstanceObservation }
  /** A serving instance has registered again. */
  | {
      readonly type: 'renewal';
      readonly version: string;
      /** Its former process, if that has ended without a word. */
      readonly ended: InstanceObservation | undefined;
      /** It is absent below `serversLevel`, where the new version of any instance ends a series. */
      readonly renewed?: Pick<InstanceObservation, 'id' | 'registeredAtMs'> | undefined;
    }
  /** The roster learns of a listed instance that does not serve, and whose past is unknown. */
  | { readonly type: 'listed'; readonly seen: InstanceObservation }
  | { readonly type: 'boot'; readonly hosts: readonly string[] }
  | { readonly type: 'expect'; readonly count: number; readonly revision: number }
  | { readonly type: 'time' }
);

type Absence = Extract<Input, { type: 'absence' }>;

/**
 * Returns whether an instance with another id seems to serve at the same site.
 * @param startedMs is given if the instances that have registered together with this time are no twins
 */
export type HasTwin = (roster: Roster, occupant: Occupant, startedMs?: number) => boolean;

/**
 * @param isRefined false below `refinedRostersLevel`, where the rosters must equal those of 0.5.0
 * @returns the vacancy that an arrival has closed
 */
export function next(roster: Roster, input: Input, hasTwin: HasTwin, isRefined: boolean): Vacancy | undefined {
  const { atMs } = input;
  roster.dueMs = 0;
  switch (input.type) {
    case 'arrival':
      return arrive(roster, input, hasTwin, isRefined);
    case 'absence':
      if (input.hasServed) leave(roster, input, hasTwin, isRefined);
      else if (!dropDeadWorker(roster, input))
        follow(roster, isRefined ? withKeptAlarm(roster, input.seen) : input.seen, input.heartbeatMs !== undefined);
      dropReplacedId(roster, input, hasTwin);
      if (roster.serving === 0 && !roster.isAtRest) keepAsLast(roster, input.seen);
      claim(roster, input.seen, hasTwin);
      break;
    case 'eviction':
      evict(roster, input, hasTwin, isRefined);
      break;
    case 'renewal': // Rule 7.
      roster.failureSeries = roster.failureSeries.filter(
        (series) => !isEndedBy(series, { ...input, registeredAtMs: atMs, ...input.renewed }),
      );
      if (input.ended) countFailure(roster, input.ended);
      break;
    case 'listed': // Rules 3 and 4, for a roster that begins from the catalog.
      if (input.seen.fate === 'starting') roster.starters.set({ of: input.seen });
      else roster.open(vacancyAfter(undefined, input.seen));
      break;
    case 'boot':
      boot(roster, input.hosts, atMs);
      break;
    case 'expect':
      expect(roster, input, isRefined);
      break;
    case 'time':
      age(roster, atMs);
  }
  return undefined;
}

const isFailure = (seen: InstanceObservation): boolean => (seen.fate === 'unhealthy' || isLost(seen)) && !seen.drain;

/** Rule 5: the instance closes a vacancy. Otherwise it is surplus by rule 1, unless the service has just begun. */
function arrive(
  roster: Roster,
  arrival: Extract<Input, { type: 'arrival' }>,
  hasTwin: HasTwin,
  isRefined: boolean,
): Vacancy | undefined {
  const { id, atMs } = arrival;
  if (roster.serving++ === 0) roster.servingSinceMs = atMs;
  roster.last = undefined;
  roster.starters.delete(id);
  // A new version in the place of a bystander has replaced no process of a series.
  if (
    roster.failureSeries.some((series) => isEndedBy(series, arrival)) &&
    !roster.vacancies.own(arrival)?.isOfBystander
  )
    roster.failureSeries = roster.failureSeries.filter((series) => !isEndedBy(series, arrival)); // Rule 7.
  // The workers that have started together with this one are not its dead predecessors.
  const vacancy = placeFor(roster, arrival, hasTwin, arrival.isWorker ? arrival.registeredAtMs : undefined);
  const note = roster.notes.own(arrival) ?? (vacancy ? undefined : roster.notes.newest());
  if (note && (note.of.fate !== 'drained' || note.of.id === id)) roster.notes.delete(note.of.id);
  // Rule 2: a dead id that passes its probe again has taken the place of its drained successor.
  if (arrival.notesDrains && vacancy?.of.fate === 'drained' && vacancy.of.id !== id)
    roster.notes.set({ of: vacancy.of });
  if (vacancy) roster.close(vacancy);
  // Rule 1: after a failure, the old registration can pass its probe at its successor's address until it expires.
  else if (isRefined && !arrival.isAlive && roster.failureSeries.length > 0 && hasTwin(roster, arrival))
    roster.surplus.push(atMs + graceMs);
  else if (atMs >= roster.servingSinceMs + togetherMs)
    roster.surplus.push(atMs + Math.min(graceMs, atMs - roster.servingSinceMs));
  return vacancy;
}

/** Rule 5. The order is fixed: the own id, the own site, and then the newest vacancy. */
function placeFor(roster: Roster, occupant: Occupant, hasTwin: HasTwin, startedMs?: number): Vacancy | undefined {
  if (roster.vacancies.size === 0) return undefined;
  // An instance that still seems to serve at this site has probably died, and will leave its own place soon.
  return (
    roster.vacancies.own(occupant) ?? (hasTwin(roster, occupant, startedMs) ? undefined : roster.vacancies.newest())
  );
}

/** Rule 2: the instance uses up a surplus, or else opens a vacancy. */
function leave(roster: Roster, absence: Absence, hasTwin: HasTwin, isRefined: boolean): void {
  const { seen, heartbeatMs } = absence;
  roster.serving--;
  roster.isLongRunning ||= seen.atMs >= roster.servingSinceMs + lapseMs; // Rule 8.
  if (isFailure(seen) || (seen.wasBrief && !seen.drain)) countFailure(roster, seen); // Rule 7.
  if (takeSurplusFromDrain(roster, absence, hasTwin)) return;
  // An instance in a safe restart returns, and would then be surplus for another ten minutes.
  const keepsSurplus = isRefined && seen.drain && seen.drain !== 'other' && roster.surplus.length <= roster.serving;
  const hadSurplus = !keepsSurplus && (roster.surplus.pop() ?? 0) > seen.atMs;
  const { failureSeries } = roster;
  const isOfBystander = absence.marksBystanders && failureSeries.length > 0 && isBystander(failureSeries, seen);
  if (!hadSurplus) roster.open(vacancyAfter(undefined, seen, isOfBystander));
  else if (isFailure(seen) || (heartbeatMs !== undefined && seen.fate === 'drained')) roster.notes.set({ of: seen });
}

/**
 * Rule 2: a killed process seems to serve beside its successor, which is surplus until the silence is noticed. If a drain
 * has used up that surplus meanwhile, the vacancy belongs to the drained instance.
 */
function takeSurplusFromDrain(roster: Roster, { seen, heartbeatMs }: Absence, hasTwin: HasTwin): boolean {
  if (heartbeatMs === undefined || seen.fate !== 'unhealthy' || !isFailure(seen)) return false;
  const drained = roster.notes.newest()?.of;
  if (drained?.fate !== 'drained' || heartbeatMs > drained.atMs) return false;
  const isSuccessorDrained = [roster.notes, roster.vacancies].some((each) => each.own(seen)?.of.fate === 'drained');
  if (!isSuccessorDrained && !hasTwin(roster, seen)) return false;
  // The later drains are left for the processes that have died later.
  const first = roster.notes.oldest(({ of }) => of.fate === 'drained' && heartbeatMs <= of.atMs);
  giveVacancy(roster, first?.of ?? drained);
  return true;
}

/**
 * Rule 2: a killed worker is drained with its server, and does not return. Its successor is surplus, or is drained without
 * a vacancy. A returned worker may have closed the vacancy of the dead one, and left another one of the site.
 */
function dropDeadWorker(roster: Roster, { seen, heartbeatMs, isWorker }: Absence): boolean {
  if (!isWorker || heartbeatMs === undefined || seen.fate !== 'unhealthy') return false;
  // A worker that has never served has left no surplus behind. Its first check often fails before its first heartbeat.
  if ((roster.vacancies.get(seen.id) ?? roster.starters.get(seen.id))?.of.fate === 'starting') return false;
  const vacancy = roster.vacancies.own(seen);
  // A worker that has sent heartbeats since the restart began is a new one, whose checks fail.
  if (!vacancy?.of.drain || (vacancy.of.drain !== 'other' && heartbeatMs > vacancy.of.atMs)) return false;
  const hasSurplus = (roster.surplus.at(-1) ?? 0) > seen.atMs;
  const drained = roster.notes.newest()?.of;
  if (!hasSurplus && drained?.fate !== 'drained') return false;
  roster.close(vacancy);
  // A surplus beside such a note can belong to the dead ids of another server.
  if (drained?.fate === 'drained') giveVacancy(roster, drained);
  else roster.surplus.pop();
  return true;
}

/** Rule 2: one new id replaces all ids of a process, so they keep one place together. Workers each have a successor. */
function dropReplacedId(roster: Roster, { seen, isReplaced, isWorker }: Absence, hasTwin: HasTwin): void {
  const vacancy = isReplaced && !isWorker ? roster.vacancies.get(seen.id) : undefined;
  if (!vacancy || !(roster.vacancies.hasOtherAt(seen) || hasTwin(roster, seen))) return;
  roster.close(vacancy);
  // A safe restart has left the surplus of this further id alone.
  roster.surplus.pop();
}

function giveVacancy(roster: Roster, drained: InstanceObservation): void {
  roster.notes.delete(drained.id);
  roster.open(vacancyAfter(undefined, drained));
}

/** Rule 8 keeps the last minimum. An instance that leaves after a retirement (rule 9) does not bring it back. */
function keepAsLast(roster: Roster, seen: InstanceObservation): void {
  const isRetired = roster.usual + roster.starters.size === 0 && !roster.last?.minUp;
  roster.last = isRetired ? { ...seen, minUp: undefined } : seen;
}

function countFailure(roster: Roster, seen: InstanceObservation): void {
  roster.failureSeries = withFailure(roster.failureSeries, seen);
}

/** Rule 6: a planned reboot excuses no process that was already unready, so it counts as a restart of that process. */
function withKeptAlarm({ vacancies }: Roster, seen: InstanceObservation): InstanceObservation {
  const before = seen.drain === 'node-restart' ? vacancies.own(seen)?.of : undefined;
  const wasUnready = before?.drain === 'restart' || (before?.fate === 'starting' && !before.drain);
  return wasUnready && seen.fate !== 'drained' ? { ...seen, drain: 'restart' } : seen;
}

/** Rules 2 to 4: notes what has become of an instance that did not serve before either. */
function follow(roster: Roster, observation: InstanceObservation, notesDrains: boolean): void {
  const { id, fate } = observation;
  // A process that returns from a safe restart with a new id is ready, but still drained.
  const atSite = fate === 'drained' ? roster.vacancies.own(observation) : undefined;
  // Under a plain drain, a worker leaves its sibling in its place.
  const isTaken = notesDrains && atSite?.of.fate === 'drained' && atSite.of.drain === 'other';
  const vacancy = atSite && !isTaken ? atSite : roster.vacancies.get(id);
  const before = (vacancy ?? roster.starters.get(id) ?? roster.notes.get(id))?.of;
  const isStillStarting = before?.fate === 'starting' && !isGone(observation) && fate !== 'drained';
  const seen: InstanceObservation = isStillStarting
    ? { ...observation, fate: 'starting', atMs: before.atMs }
    : observation;
  if (!isStillStarting) roster.starters.delete(id);
  if (before?.fate === 'starting' && fate === 'crashed' && isFailure(seen)) countFailure(roster, seen); // Rule 7.
  roster.notes.delete(id);
  if (vacancy) update(roster, vacancy, seen);
  else if (seen.fate === 'starting') roster.starters.set({ of: seen });
  else if (notesDrains && fate === 'drained') roster.notes.set({ of: before?.fate === 'drained' ? before : seen });
  else if (before && isFailure(seen)) {
    // Rule 2: the first instance of a service is never an additional one.
    if (roster.usual === 0 && before.fate === 'starting') roster.open(vacancyAfter(undefined, seen));
    else roster.notes.set({ of: seen });
  }
}

/**
 * Rule 10: Kubernetes deletes the pods of a dead node by itself, so that does not make their failure a planned loss. The
 * vacancy only becomes the newest one, which the pod's successor closes.
 */
function evict(
  roster: Roster,
  { atMs, seen }: Extract<Input, { type: 'eviction' }>,
  hasTwin: HasTwin,
  isRefined: boolean,
): void {
  const vacancy = roster.vacancies.get(seen.id);
  if (vacancy?.kind === 'failure' && vacancy.of.fate === 'unhealthy') {
    roster.close(vacancy);
    roster.open(vacancy);
  } else next(roster, { type: 'absence', atMs, seen, hasServed: false }, hasTwin, isRefined);
}

/** A failed instance that is taken away leaves the newest vacancy, so its successor closes no other failure (rule 5). */
function update(roster: Roster, vacancy: Vacancy, seen: InstanceObservation): void {
  const after = vacancyAfter(vacancy, seen);
  if (vacancy.of.id !== seen.id || (vacancy.kind === 'failure' && after.kind === 'planned')) roster.close(vacancy);
  roster.open(after);
}

function vacancyAfter(
  before: Vacancy | undefined,
  of: InstanceObservation,
  wasOfBystander: boolean | undefined = before?.isOfBystander,
): Vacancy {
  const kind = kindAfter(before?.kind, of);
  // Rule 4: an instance gets no further time by becoming ready during its drain, and failing again.
  const stoppedMs = of.drain && (before?.stoppedMs ?? (kind === 'awaited' ? of.atMs : undefined));
  const sinceMs = before?.kind === kind ? before.sinceMs : (kind === 'awaited' && stoppedMs) || of.atMs;
  const failure = kind === 'failure' ? (of.failure ?? before?.failure) : undefined;
  const isAdded = kind === 'awaited' ? before?.isAdded : undefined;
  const isOfBystander = (wasOfBystander && kind !== 'failure') || undefined;
  return { of, kind, sinceMs, stoppedMs, failure, isAdded, isOfBystander };
}

/** Rule 3 tells a planned vacancy from a failure. A status that is unknown changes nothing. */
function kindAfter(before: VacancyKind | undefined, seen: InstanceObservation): VacancyKind {
  const { fate, drain } = seen;
  if (fate === 'unknown') return before ?? 'planned';
  if (fate === 'drained' || (isGone(seen) && drain === 'other') || (fate === 'stopped' && !drain)) return 'planned';
  if (isLost(seen) || before === 'failure') return 'failure';
  return drain || fate === 'starting' || before === 'awaited' ? 'awaited' : 'failure'; // Rule 4.
}

/** Rule 4: a start beside a place that was left without a failure makes that place awaited. Either can come first. */
function claim(roster: Roster, seen: InstanceObservation, hasTwin: HasTwin): void {
  const { starters, unclaimed } = roster;
  if (unclaimed.size === 0) return;
  const of = (unclaimed.get(seen.id) ? (starters.own(seen) ?? starters.newest()) : starters.get(seen.id))?.of;
  const wanted = of && seen.atMs < of.atMs + graceMs && placeFor(roster, of, hasTwin);
  if (!wanted || wanted.kind === 'failure') return;
  const place = roster.vacancies.own(of) ? unclaimed.own(of) : unclaimed.newest();
  if (!place) return;
  starters.delete(of.id);
  roster.close(place);
  const isOfBystander = place.of.site === of.site ? place.isOfBystander : undefined;
  roster.open({ of, kind: 'awaited', sinceMs: seen.atMs, isAdded: place.isAdded, isOfBystander });
}

/** Rule 4: a clean stop shortly before a boot was probably no decision, so its instance is awaited. */
function boot(roster: Roster, hosts: readonly string[], atMs: number): void {
  for (const vacancy of roster.unclaimed.all()) {
    const { host = '', drain, atMs: stoppedMs } = vacancy.of;
    if (!drain && hosts.includes(host) && atMs < stoppedMs + graceMs) roster.open({ ...vacancy, kind: 'awaited' });
  }
}

/** Rule 9: the newest vacancies that fit into the stated number stay, but a clean stop becomes an awaited place. */
function expect(
  roster: Roster,
  { count, atMs, revision }: Extract<Input, { type: 'expect' }>,
  isRefined: boolean,
): void {
  const lacking = Math.max(0, count - roster.serving);
  const known = roster.vacancies.all().filter(({ of }) => of.fate !== 'expected');
  const kept = lacking > 0 ? known.slice(-lacking) : [];
  const { environment } = known.at(-1)?.of ?? roster;
  for (const vacancy of roster.vacancies.all()) if (vacancy.of.fate === 'expected') roster.close(vacancy);
  for (const vacancy of known.slice(0, known.length - kept.length)) roster.close(vacancy);
  const nobody = {
    environment,
    version: '',
    fate: 'expected',
    atMs,
    revision,
    registeredAtMs: atMs,
    lastSignMs: atMs,
  } as const;
  for (const vacancy of kept) if (vacancy.kind === 'planned' && isGone(vacancy.of)) roster.close(vacancy);
  const empty = Math.min(maxExpectedPlaces, lacking - roster.vacancies.size);
  // No instance can have such an id.
  for (let place = 0; place < empty; place++)
    roster.open({
      of: { ...nobody, id: `#${place}` },
      kind: 'awaited',
      sinceMs: atMs,
      isAdded: isRefined || undefined,
    });
  for (const { of } of roster.notes.all()) roster.notes.delete(of.id);
  roster.surplus = Array.from({ length: roster.serving - count }, () => atMs + graceMs);
  roster.failureSeries = [];
  if (count > 0) return;
  roster.last = undefined;
  roster.isLongRunning = false;
  roster.servingSinceMs = atMs;
}

/** Time ends departures (rule 8), the wait for an awaited instance (rule 4), a surplus (rule 1) and flapping (rule 7). */
function age(roster: Roster, nowMs: number): void {
  roster.dueMs = Number.POSITIVE_INFINITY;
  // A time far in the future came from a leader whose clock was ahead, and must not last until then. If even the start
  // of the service lies in the future, the present clock is behind instead.
  const latestMs = nowMs < roster.servingSinceMs ? Number.POSITIVE_INFINITY : nowMs + lapseMs;
  const lasts = (fromMs: number, forMs: number): boolean => {
    if (nowMs >= fromMs + forMs || fromMs > latestMs) return false;
    roster.dueMs = Math.min(roster.dueMs, fromMs + forMs);
    return true;
  };
  const keptMs = roster.serving === 0 && roster.isLongRunning ? memoryMs : lapseMs;
  for (const vacancy of roster.vacancies.all()) {
    // Rule 8: when a service returns after a long outage, its other losses are stated for an hour, without an alarm.
    const hasOutlasted = isLost(vacancy.of) && vacancy.of.atMs + lapseMs <= roster.servingSinceMs;
    if (isGone(vacancy.of) && !lasts(hasOutlasted ? roster.servingSinceMs : vacancy.of.atMs, keptMs))
      roster.close(vacancy);
    else if (hasOutlasted) roster.open({ ...vacancy, kind: 'planned', failure: undefined });
    else if (vacancy.kind === 'awaited' && !lasts(vacancy.sinceMs, graceMs))
      roster.open({ ...vacancy, kind: 'failure' });
  }
  for (const { of } of roster.notes.all()) if (isGone(of) && !lasts(of.atMs, lapseMs)) roster.notes.delete(of.id);
  if (roster.last && !lasts(roster.last.atMs, memoryMs)) roster.last = undefined;
  roster.surplus = roster.surplus.filter((countsAtMs) => countsAtMs < nowMs + lapseMs && lasts(countsAtMs, 0));
  roster.failureSeries = withRecentFailures(roster.failureSeries, (atMs) => lasts(atMs, flappingMs));
}
