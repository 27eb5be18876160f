/** Reads from a roster what one verdict needs: which instances lack, which have failed, and which are starting. */

import { filtering, groupingBy, type Sliced, slice } from '../../../shared/base/slices.ts';
import { graceMs } from '../../../shared/model/grace.ts';
import type { EnvironmentVerdict, VacancyGroup } from '../../../shared/model/verdict.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { isFlapping, type Series } from '../../roster/crash-loops.ts';
import { namesOf } from '../../roster/failures.ts';
import type { InstanceObservation } from '../../roster/observations.ts';
import { isAlarming, isGone, isLost, type Roster, type RosterEntry, type Vacancy } from '../../roster/roster.ts';
import type { Covers } from '../subject.ts';
import {
  countingProcesses,
  countingWith,
  findingHiddenFailures,
  findSupersededIds,
  onePerProcess,
} from './process-counts.ts';
import { findEarlierIds, type ListedIds } from './surplus-ids.ts';
import type { Tally } from './tally.ts';

/** The oldest item comes first in all lists. */
export interface Shortage {
  /** The number of processes that usually serve. */
  readonly usual: number;
  readonly vacancies: readonly Vacancy[];
  /** The vacancies that make the service partly down, or down. */
  readonly alarming: readonly Vacancy[];
  readonly failures: readonly Vacancy[];
  /** The ids of the unhealthy instances that leave no vacancy, and that are not starting. */
  readonly spare: readonly string[];
  /** The latest failure of a removed instance that has left no vacancy. */
  readonly noted: InstanceObservation | undefined;
  /** The number of listed processes that still have time to become ready. */
  readonly starting: number;
  /** The newest instance that has never been ready. */
  readonly newcomer: InstanceObservation | undefined;
  /** The failures of a crash loop. The list is empty unless the service is flapping. */
  readonly loopFailures: Series['failures'];
  /** The failures of the series that are still too short for a crash loop. */
  readonly otherFailures: Series['failures'];
}

const noShortage: Shortage = {
  usual: 0,
  vacancies: [],
  alarming: [],
  failures: [],
  spare: [],
  noted: undefined,
  starting: 0,
  newcomer: undefined,
  loopFailures: [],
  otherFailures: [],
};

/** @param listed shows which ids belong to one process. Without it, each id counts for the alarm. */
export function* findingShortage(
  roster: Roster | undefined,
  tally: Readonly<Tally>,
  covers: Covers,
  nowMs: number,
  listed?: ListedIds,
): Sliced<Shortage> {
  const superseded = findSupersededIds(listed);
  const unhealthy = superseded.size > 0 ? tally.unhealthy.filter((id) => !superseded.has(id)) : tally.unhealthy;
  if (!roster || roster.isAtRest) return unhealthy.length > 0 ? { ...noShortage, spare: unhealthy } : noShortage;
  const isCovered = ({ of }: RosterEntry): boolean => covers(of.environment) && !superseded.has(of.id);
  const vacancies = yield* filtering(roster.vacancies.all(), isCovered);
  const starters = roster.starters.all().filter(isCovered);
  const failures = vacancies.filter(({ kind }) => kind === 'failure');
  const counts = {
    serving: tally.serving,
    usual: tally.serving + Math.max(0, vacancies.length - roster.surplus.length),
  };
  const covered = listed && { listed, roster, vacancies, covers, nowMs };
  const processes = covered && (yield* countingProcesses(covered));
  const raisesAlarm = (vacancy: Vacancy): boolean => isAlarming(vacancy, processes ?? counts);
  const hasTime = (starter: RosterEntry | undefined): boolean => !!starter && nowMs < starter.of.atMs + graceMs;
  const isSpare = (id: string): boolean => !roster.vacancies.get(id) && !hasTime(roster.starters.get(id));
  const spare = yield* filtering(unhealthy, isSpare);
  const [placed, unplaced] = [vacancies.findLast(({ of }) => of.fate === 'starting')?.of, starters.at(-1)?.of];
  const hidden = covered && failures.length === 0 ? yield* findingHiddenFailures(covered, spare, superseded) : [];
  const additional =
    listed && failures.length > 0 ? yield* findingFailedSurplus(roster, listed, failures, spare) : hidden;
  const [lacking, earlier] = [[...additional, ...vacancies], findEarlierIds(listed)];
  const awaited = vacancies.filter(({ kind, of }) => kind === 'awaited' && !isGone(of));
  const shown = covered && earlier.size > 0 && (yield* countingWith({ ...covered, vacancies: lacking }, earlier));
  const series = roster.failureSeries.filter(({ environment }) => covers(environment));
  return {
    usual: shown ? shown.usual : counts.usual + additional.length,
    vacancies: onePerProcess(lacking, ({ of }) => of.id, earlier),
    alarming: hidden.concat(failures.length === vacancies.length ? failures : yield* filtering(vacancies, raisesAlarm)),
    failures,
    spare,
    noted: roster.notes.all().findLast((note) => isCovered(note) && isLost(note.of))?.of,
    starting: onePerProcess([...starters.filter(hasTime), ...awaited], ({ of }) => of.id, earlier).length,
    newcomer: unplaced && unplaced.atMs >= (placed?.atMs ?? 0) ? unplaced : placed,
    loopFailures: series.filter(isFlapping).flatMap((each) => each.failures),
    otherFailures: series.flatMap((each) => (isFlapping(each) ? [] : each.failures)),
  };
}

/**
 * The first failures after a scale-out leave no vacancy, because the newcomers could be replacements. If further instances
 * fail, the reports name all of them, so the count must include all of them. A process that was silent before the newest
 * instance came has never served beside that instance, and stays replaced.
 * @param spare the ids of the unhealthy instances that have left no vacancy
 */
function* findingFailedSurplus(
  roster: Roster,
  listed: ListedIds,
  failures: readonly Vacancy[],
  spare: readonly string[],
): Sliced<Vacancy[]> {
  if (spare.length === 0) return [];
  let newestMs = failures.reduce((latest, { of }) => Math.max(latest, of.registeredAtMs), 0);
  for (const row of listed.headers()) {
    if (slice.isOver()) yield;
    const { environment = assumedEnvironment } = row.registration.metadata;
    if (environment === roster.environment && isServing(row)) newestMs = Math.max(newestMs, row.registeredAtMs);
  }
  const noted = spare.flatMap((id) => roster.notes.get(id)?.of ?? []);
  const overlapping = noted.filter(({ fate, lastSignMs }) => fate === 'unhealthy' && lastSignMs > newestMs);
  return overlapping.map((of) => ({ kind: 'failure', sinceMs: of.atMs, of }));
}

/** Returns the roster of a verdict's environment. */
export function rosterIn(rosters: readonly Roster[], verdict: EnvironmentVerdict): Roster | undefined {
  return rosters.find(({ environment }) => environment === (verdict.environment ?? assumedEnvironment));
}

/** Groups the vacancies by what became of their instances, so that a verdict accounts for any number of them. */
export function* grouping(vacancies: readonly Vacancy[]): Sliced<readonly VacancyGroup[]> {
  const groups = yield* groupingBy(vacancies.toReversed(), ({ kind, of }) => `${kind} ${of.fate}`);
  return Array.from(groups.values(), (group) => {
    const { kind, sinceMs, of } = group[0] as Vacancy;
    const names = of.fate !== 'expected' && namesOf(of);
    return { kind, fate: of.fate, count: group.length, since: formatTimestamp(sinceMs), ...names };
  });
}

/** What the overview shows of some rosters of a service. */
export interface RecentFailures {
  /** The vacancies that raise an alarm, and whose instances are no longer listed. */
  readonly expired: readonly Vacancy[];
  /** The ids of the instances that stop again and again. */
  readonly flapping: ReadonlySet<string>;
  /** When the oldest of these troubles began. The time is infinite without any. */
  readonly sinceMs: number;
}

const noFailures: RecentFailures = { expired: [], flapping: new Set(), sinceMs: Number.POSITIVE_INFINITY };

export function recentFailuresIn(rosters: readonly Roster[]): RecentFailures {
  if (rosters.every(({ departed, failureSeries }) => departed === 0 && !failureSeries.some(isFlapping)))
    return noFailures;
  const expired = rosters.flatMap((roster) =>
    roster.departed > 0 ? roster.vacancies.all().filter((each) => isGone(each.of) && isAlarming(each, roster)) : [],
  );
  const loops = rosters.flatMap(({ failureSeries }) => failureSeries.filter(isFlapping));
  const flapping = new Set(loops.flatMap(({ failures }) => failures.map(({ id }) => id)));
  const sinceMs = [...expired, ...loops].reduce((first, each) => Math.min(first, each.sinceMs), Infinity);
  return { expired, flapping, sinceMs };
}
