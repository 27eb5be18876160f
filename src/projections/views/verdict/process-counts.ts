/**
 * A roster counts ids, but a process can have several. The earlier ids of a serving process would hide a bad release, and
 * those of a restarting process would raise an alarm in a good one. So the rule of the half counts processes.
 */

import { finding, type Sliced, slice } from '../../../shared/base/slices.ts';
import { graceMs } from '../../../shared/model/grace.ts';
import { standingOf } from '../../../shared/replicated/conditions.ts';
import { siteOfHeader } from '../../../shared/replicated/drains/addresses.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { holdersOf } from '../../../shared/replicated/maintenance.ts';
import { isGone, type Roster, type Vacancy } from '../../roster/roster.ts';
import { togetherMs } from '../../roster/serving-sites.ts';
import type { Covers } from '../subject.ts';
import type { ListedIds, SurplusIds } from './surplus-ids.ts';
import { canHaveSurplusIds, findEarlierIds, groupIds } from './surplus-ids.ts';

/** The part of a service that one verdict covers. */
interface Covered {
  readonly listed: ListedIds;
  readonly roster: Roster;
  readonly vacancies: readonly Vacancy[];
  readonly covers: Covers;
  readonly nowMs: number;
}

/** Returns how many processes serve and usually serve, or `undefined` if the numbers of ids give the same alarm. */
export function* countingProcesses(covered: Covered): Sliced<Pick<Roster, 'serving' | 'usual'> | undefined> {
  const { listed, vacancies } = covered;
  if (!vacancies.some(({ kind }) => kind === 'awaited') || !canHaveSurplusIds(listed)) return undefined;
  if (yield* findingEnoughSites(covered)) return undefined;
  const surplusIds = groupIds(listed);
  return surplusIds.size > 0 ? yield* countingWith(covered, surplusIds) : undefined;
}

/** Returns how many processes serve and usually serve. */
export function* countingWith(covered: Covered, surplusIds: SurplusIds): Sliced<Pick<Roster, 'serving' | 'usual'>> {
  const { listed, roster, vacancies, nowMs } = covered;

  const vacantSites = new Set(vacancies.filter(({ of }) => !isGone(of)).map(({ of }) => of.site));
  // A process that has deregistered its latest id still has the vacancy of an earlier one.
  const departed = vacancies.filter(({ of }) => isGone(of) && !(of.site && vacantSites.has(of.site))).length;
  const vacantIds = new Set(vacancies.filter(({ of }) => !isGone(of)).map(({ of }) => of.id));
  const serving = new Set<string>();
  // For each process that serves or lacks, this is when the oldest of its counted ids has registered.
  const registered = new Map<string, number>();
  let recentRepeats = 0;
  for (const row of listed.headers()) {
    if (slice.isOver()) yield;
    const { id } = row.registration;
    const serves = servesIn(covered, row);
    if (!serves && !vacantIds.has(id) && !hasLeftNoVacancy(covered, row)) continue;
    const process = surplusIds.get(id) ?? id;
    if (serves) serving.add(process);
    const otherMs = registered.get(process);
    if (otherMs !== undefined && nowMs < Math.max(otherMs, row.registeredAtMs) + graceMs) recentRepeats++;
    registered.set(process, Math.min(otherMs ?? row.registeredAtMs, row.registeredAtMs));
  }
  // The roster has taken a further id of a process for an additional instance, which is surplus for a while.
  const surplus = Math.max(0, roster.surplus.length - recentRepeats);
  const lacking = registered.size - serving.size + departed;
  return { serving: serving.size, usual: serving.size + Math.max(0, lacking - surplus) };
}

/**
 * A failure that uses up a surplus leaves no vacancy. Returns a vacancy for each failed process whose surplus was only a
 * further id of another process, so that no new process can have replaced it.
 * @param spare the ids of the unhealthy instances that have left no vacancy
 * @param superseded the ids whose process serves under a later id
 */
export function* findingHiddenFailures(
  covered: Covered,
  spare: readonly string[],
  superseded: ReadonlySet<string>,
): Sliced<Vacancy[]> {
  const { listed, roster } = covered;
  const noted = spare.flatMap((id) => roster.notes.get(id)?.of ?? []).filter(({ fate }) => fate === 'unhealthy');
  const [first] = noted;
  if (!first || !canHaveSurplusIds(listed)) return [];
  const surplusIds = groupIds(listed);
  const lost = new Map(noted.map((of) => [surplusIds.get(of.id) ?? of.id, of]));
  // For each serving process, this is when its oldest serving id has registered.
  const startedMs = new Map<string, number>();
  let repeats = 0;
  for (const row of surplusIds.size > 0 ? listed.headers() : []) {
    if (slice.isOver()) yield;
    const { id } = row.registration;
    // An earlier id of a serving process counts even if it has failed in the meantime.
    if (!servesIn(covered, row) && !(superseded.has(id) && roster.vacancies.get(id))) continue;
    const process = surplusIds.get(id) ?? id;
    const otherMs = startedMs.get(process);
    if (otherMs !== undefined && first.atMs < Math.max(otherMs, row.registeredAtMs) + graceMs) repeats++;
    startedMs.set(process, Math.min(otherMs ?? row.registeredAtMs, row.registeredAtMs));
    lost.delete(process);
  }
  const newSinceMs = Math.max(first.atMs - graceMs, first.registeredAtMs + togetherMs);
  const newcomers = [...startedMs.values()].filter((atMs) => atMs >= newSinceMs).length;
  const unreplaced = [...lost.values()].slice(newcomers, newcomers + repeats);
  return unreplaced.map((of) => ({ kind: 'failure', sinceMs: of.atMs, of }));
}

/** Returns whether so many sites serve that they certainly have half of the processes. It reads no further. */
function* findingEnoughSites(covered: Covered): Sliced<boolean> {
  const mostLacking = covered.vacancies.length + covered.listed.draining;
  const sites = new Set<string | undefined>();
  const isEnough = (row: InstanceHeader) => servesIn(covered, row) && sites.add(siteOfHeader(row)).size >= mostLacking;
  return (yield* finding(covered.listed.headers(), isEnough)) !== undefined;
}

/** A safe restart uses up a surplus that exceeds the serving ids. That surplus can belong to the ids of another process. */
function hasLeftNoVacancy({ roster, covers }: Covered, { registration, maintenance }: InstanceHeader): boolean {
  const isRestarting = holdersOf(maintenance).includes('restart');
  return isRestarting && covers(registration.metadata.environment) && !roster.starters.get(registration.id);
}

function servesIn({ covers }: Covered, row: InstanceHeader): boolean {
  return standingOf(row).serves && covers(row.registration.metadata.environment);
}

/** Returns the ids whose process serves under a later id. Whatever has become of such an id, no process lacks. */
export function findSupersededIds(listed: ListedIds | undefined): ReadonlySet<string> {
  const superseded = new Set<string>();
  for (const [id, standIn] of findEarlierIds(listed)) {
    const [row, later] = [listed?.headerOf(id), listed?.headerOf(standIn)];
    if (row && later && standingOf(later).serves && later.registeredAtMs > row.registeredAtMs) superseded.add(id);
  }
  return superseded;
}

/** Keeps the last item of each process. */
export function onePerProcess<Item>(
  items: readonly Item[],
  idOf: (item: Item) => string,
  earlier: SurplusIds,
): readonly Item[] {
  if (earlier.size === 0) return items;
  const processOf = (item: Item): string => earlier.get(idOf(item)) ?? idOf(item);
  const last = new Map(items.map((item) => [processOf(item), item]));
  return items.filter((item) => last.get(processOf(item)) === item);
}
