/** Keeps the rosters within their limits of memory and of number. */

import { type Sliced, slice, sorting } from '../../shared/base/slices.ts';
import { isFurther } from '../../shared/replicated/environment-names.ts';
import { maxFurtherEnvironments } from '../../shared/replicated/environment-refusals.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { isFlapping } from './crash-loops.ts';
import { maxDepartedBytes } from './footprint.ts';
import { isGone, type Roster } from './roster.ts';
import type { RosterTable } from './roster-table.ts';

/** Finding the oldest rosters takes a pass over all of them, so each pass frees more than it must. */
const keptBytes = maxDepartedBytes * 0.8;

/** The first round keeps what each roster's alarm rests on. So counts become too low before any alarm ends. */
export function* forgettingOldest(table: RosterTable, changed: (roster: Roster) => void): Sliced<void> {
  const oldestFirst = yield* findingOldest(table);
  for (const keepsAlarm of [true, false]) {
    for (const roster of oldestFirst) {
      if (table.departedBytes <= keptBytes) return;
      if (slice.isOver()) yield;
      if (roster.countedBytes === 0) continue;
      table.willChange(roster);
      yield* forgettingDeparted(roster, keepsAlarm);
      changed(roster);
    }
  }
}

/** The names break ties, because the order in the table can differ between members. */
function* findingOldest(table: RosterTable): Sliced<Roster[]> {
  const dated: { roster: Roster; latestMs: number; name: string }[] = [];
  for (const rosters of table.byService.values()) {
    if (slice.isOver()) yield;
    for (const roster of rosters) {
      if (roster.countedBytes === 0) continue;
      dated.push({ roster, latestMs: latestMsOf(roster), name: `${roster.service} ${roster.environment}` });
    }
  }
  const sorted = yield* sorting(dated, (a, b) => a.latestMs - b.latestMs || (a.name < b.name ? -1 : 1));
  return sorted.map(({ roster }) => roster);
}

function latestMsOf(roster: Roster): number {
  return (roster.last ?? roster.vacancies.all().at(-1)?.of)?.atMs ?? 0;
}

/**
 * Returns the roster that must make room for that of an environment, if a service has reached its limit. It is the one of
 * the separate environment that lost its last instance first.
 */
export function displacedBy(environment: Environment, rosters: readonly Roster[]): Roster | undefined {
  if (rosters.length < maxFurtherEnvironments || !isFurther(environment)) return undefined;
  if (rosters.some((each) => each.environment === environment)) return undefined;
  const further = rosters.filter((each) => isFurther(each.environment));
  if (further.length < maxFurtherEnvironments) return undefined;
  return further
    .filter(hasEnded)
    .sort((a, b) => latestMsOf(a) - latestMsOf(b) || (a.environment < b.environment ? -1 : 1))[0];
}

function hasEnded({ serving, starters, vacancies, departed, notes }: Roster): boolean {
  return serving + starters.size === 0 && vacancies.size === departed && notes.all().every(({ of }) => isGone(of));
}

function* forgettingDeparted(roster: Roster, keepsAlarm: boolean): Sliced<void> {
  const departed = roster.vacancies.all().filter(({ of }) => isGone(of));
  const kept = departed.findLast(({ kind }) => kind === 'failure') ?? (roster.isLongRunning && departed.at(-1));
  for (const vacancy of departed) {
    if (!keepsAlarm || vacancy !== kept) roster.close(vacancy);
    if (slice.isOver()) yield;
  }
  for (const { of } of roster.notes.all()) roster.notes.delete(of.id);
  roster.failureSeries = keepsAlarm ? roster.failureSeries.filter(isFlapping) : [];
  if (!keepsAlarm) roster.last = undefined;
}
