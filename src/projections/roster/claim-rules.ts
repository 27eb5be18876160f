/**
 * Decides when production's claim on a service begins to outlast its instances. Until then, a service may simply be on its way
 * to another environment, and its plain name must follow it there.
 */

import { isStandard } from '../../shared/replicated/environment-names.ts';
import { graceMs, isGone, isLost, lapseMs, type Roster } from './roster.ts';

/** How an instance with the label `production` has left the catalog. */
export type Departure = 'lost' | 'stopped';

export const isOfProduction = ({ environment }: Roster): boolean => environment === 'production';

/**
 * Returns whether production keeps its claim from an event on. It does after ten minutes beside staging or development. It
 * also does when a labelled instance leaves, unless that ran alone for under an hour and stopped cleanly.
 * @param rosters the rosters of the service before the event
 */
export function earnsClaim(rosters: readonly Roster[], atMs: number, departure: Departure | undefined): boolean {
  const own = rosters.find(isOfProduction);
  if (!own) return false;
  if (departure && own.usual > 0 && isOutage(own, rosters, atMs, departure)) return true;
  return runs(own) && rosters.some((other) => hasRunBeside(own, other, atMs) && runs(other));
}

/**
 * Applies `earnsClaim` to the vacancies that the rosters still show, for a snapshot that is too old to store claims. Otherwise
 * an upgrade during an outage would send production's callers to staging.
 */
export function hasEarnedClaim(rosters: readonly Roster[]): boolean {
  const own = rosters.find(isOfProduction);
  return !!own?.vacancies.all().some(({ of }) => {
    const hasLeft = of.environment === 'production' && isGone(of) && of.fate !== 'expected';
    if (hasLeft && isOutage(own, rosters, of.atMs, isLost(of) ? 'lost' : 'stopped')) return true;
    return own.servingSinceMs > 0 && rosters.some((other) => hasRunBeside(own, other, of.atMs));
  });
}

function isOutage(own: Roster, rosters: readonly Roster[], atMs: number, departure: Departure): boolean {
  const hasRunLong = own.isLongRunning || (own.serving > 0 && atMs >= own.servingSinceMs + lapseMs);
  return departure === 'lost' || hasRunLong || rosters.some(isRival);
}

function hasRunBeside(own: Roster, other: Roster, atMs: number): boolean {
  return isRival(other) && atMs >= Math.max(own.servingSinceMs, other.servingSinceMs) + graceMs;
}

/** A plain name would find the instances of this roster if production had no claim. */
const isRival = (roster: Roster): boolean => !isOfProduction(roster) && isStandard(roster.environment);

const runs = ({ serving, vacancies, notes }: Roster): boolean =>
  serving > 0 || vacancies.newest()?.of.fate === 'drained' || notes.newest()?.of.fate === 'drained';
