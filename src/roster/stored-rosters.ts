/** The form of a roster in a snapshot. */

import { checkCounts, parsed } from '../formats/stored-values.ts';
import type { Environment } from '../model/records.ts';
import type { Series } from './relapses.ts';
import { type Entry, Roster, type Vacancy } from './roster.ts';
import type { Sighting } from './sightings.ts';

/** A large roster takes several lines, so that no line takes long to write or to read. */
const itemsPerLine = 128;

/** One line of a snapshot. The lists of consecutive lines of one roster are joined, and an empty list is omitted. */
export interface StoredRoster {
  readonly service: string;
  readonly environment: Environment;
  readonly serving: number;
  readonly servingSinceMs: number;
  readonly isLongRunning?: true | undefined;
  readonly last?: Sighting | undefined;
  readonly surplus?: readonly number[] | undefined;
  readonly relapses?: readonly Series[] | undefined;
  readonly vacancies?: readonly Vacancy[] | undefined;
  readonly starters?: readonly Entry[] | undefined;
  readonly notes?: readonly Entry[] | undefined;
}

export function linesOf(roster: Roster): StoredRoster[] {
  const { service, environment, serving, servingSinceMs, last, surplus, relapses } = roster;
  const [vacancies, starters, notes] = [roster.vacancies.all(), roster.starters.all(), roster.notes.all()];
  const longest = Math.max(1, surplus.length, vacancies.length, starters.length, notes.length);
  const lines: StoredRoster[] = [];
  for (let first = 0; first < longest; first += itemsPerLine) {
    lines.push({
      service,
      environment,
      serving,
      servingSinceMs,
      isLongRunning: roster.isLongRunning || undefined,
      last,
      surplus: partOf(surplus, first),
      relapses: partOf(relapses, first),
      vacancies: partOf(vacancies, first),
      starters: partOf(starters, first),
      notes: partOf(notes, first),
    });
  }
  return lines;
}

function partOf<Item>(items: readonly Item[], first: number): Item[] | undefined {
  return first < items.length ? items.slice(first, first + itemsPerLine) : undefined;
}

/** @param begun the roster as far as its earlier lines describe it */
export function withLine(begun: Roster | undefined, line: StoredRoster): Roster {
  const roster = begun ?? new Roster(line.service, line.environment);
  roster.serving = line.serving;
  roster.servingSinceMs = line.servingSinceMs;
  roster.isLongRunning = line.isLongRunning === true;
  roster.last = line.last;
  roster.relapses = line.relapses ?? roster.relapses;
  if (line.surplus) roster.surplus.push(...line.surplus);
  for (const vacancy of line.vacancies ?? []) roster.open(vacancy);
  for (const starter of line.starters ?? []) roster.starters.set(starter);
  for (const note of line.notes ?? []) roster.notes.set(note);
  return roster;
}

/** The lines have the vacancies in the order of their opening, but `unclaimed` has them in the order of their departures. */
export function sortUnclaimed({ unclaimed }: Roster): void {
  for (const vacancy of unclaimed.all().sort((one, other) => one.of.revision - other.of.revision)) {
    unclaimed.delete(vacancy.of.id);
    unclaimed.set(vacancy);
  }
}

/** @throws Error if the line is damaged */
export function storedRosterIn(text: string): StoredRoster {
  const line = parsed<StoredRoster>(text);
  const { service, environment, serving, servingSinceMs, surplus = [], relapses = [], last } = line;
  const { vacancies = [], starters = [], notes = [] } = line;
  const hasLists =
    [surplus, relapses, vacancies, starters, notes].every(Array.isArray) &&
    relapses.every((series) => Array.isArray(series?.failures));
  const sightings = hasLists && [...vacancies, ...starters, ...notes].map((entry) => entry?.of).concat(last ?? []);
  const texts = [service, environment, ...(sightings || []).flatMap((seen) => [seen?.id, seen?.fate])];
  if (!sightings || texts.some((each) => typeof each !== 'string'))
    throw new Error('The snapshot is damaged: a roster is not valid.');
  checkCounts(serving, servingSinceMs, ...surplus, ...sightings.map(({ atMs }) => atMs));
  return line;
}
