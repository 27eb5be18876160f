/** Tells the starts that have added capacity to a service from those that were part of a restart. */

import { longStep, type Sliced, slice, sorting } from '../../base/slices.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { isLoss, isShortLife, leftToRestart } from './endings.ts';
import { follows, isExchange, namesOf, placeOf, type TimedFailure } from './exchanges.ts';

/** The capacity that one instance has added. If the instance stops young, the next instance can take it over. */
interface Addition {
  /** The registration that can replace an earlier failure. */
  readonly origin: RegistryEvent;
  /** The registration of the latest instance, and the time at which the first one started. */
  readonly start: RegistryEvent;
  readonly firstMs: number;
  /** True if the latest instance has the id or an address of one that had failed. */
  readonly isRepair: boolean;
}

/** An addition that a stop has undone. Only a later start shows that the stop was part of a restart. */
interface Vacancy extends Addition {
  readonly stop: RegistryEvent;
}

/**
 * Returns the registrations that added capacity, with the latest first. It omits short jobs, and each registration that
 * pairs with a deregistration shortly before or after it in the same environment and region.
 * @param failures with the latest first
 */
export function* findingAdded(
  startsAndStops: readonly RegistryEvent[],
  failures: readonly TimedFailure[],
): Sliced<readonly RegistryEvent[]> {
  const unpaired = new Set<Addition>();
  const additionOf = new Map<string, Addition>();
  const vacancies = new Vacancies();
  /** Repairs that were paired with the stop of another instance. They count again if that instance returns. */
  const pairedRepairs = new Vacancies();
  const notePair = (addition: Addition, stop: RegistryEvent): void => {
    if (!addition.isRepair) return;
    const names = namesOf(addition.start.instance);
    if (!namesOf(stop.instance).some((name) => names.includes(name))) pairedRepairs.add({ ...addition, stop });
  };
  const expiredIds = new Set<string>();
  const restartingIds = new Set<string>();
  const coming = [...failures];
  /** The revision of the latest failure so far, by id and by address. */
  const failedNames = new Map<string, number>();
  const latestFailures = new Map<string, TimedFailure>();
  const places = new Map<string, { readonly started: Addition[]; readonly stopped: RegistryEvent[] }>();
  for (const event of startsAndStops) {
    if (slice.isOver(longStep)) yield;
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
      for (let next = coming.at(-1); next && follows(event, next.event, next.failedMs); next = coming.at(-1)) {
        for (const name of namesOf(next.event.instance)) failedNames.set(name, next.event.revision);
        latestFailures.set(placeOf(next.event), next);
        coming.pop();
        if (slice.isOver(longStep)) yield;
      }
      const isRepair = namesOf(event.instance).some((name) => failedNames.has(name));
      let addition: Addition = { origin: event, start: event, firstMs: event.atMs, isRepair };
      // An instance that returns after its expiry replaces itself, so it is not paired with a deregistration.
      if (!expiredIds.delete(id)) {
        const repair = pairedRepairs.takeOwn(event);
        const isRollback =
          repair && (failedNames.get(repair.start.instance.registration.id) ?? 0) > repair.start.revision;
        if (repair && !isRollback && isExchange(event, repair.stop)) {
          started.push(repair);
          unpaired.add(repair);
          continue;
        }
        let vacancy = vacancies.takeOwn(event);
        const stop = vacancy ? undefined : stopped.pop();
        if (stop && isExchange(event, stop)) {
          notePair(addition, stop);
          continue;
        }
        if (!isRepair) vacancy ??= vacancies.takeRecent(event);
        if (vacancy) addition = { ...addition, ...resumed(vacancy, event, latestFailures.get(place)) };
        started.push(addition);
      }
      // An instance that returns from its restart adds no capacity.
      if (restartingIds.delete(id)) continue;
      additionOf.set(id, addition);
      unpaired.add(addition);
      continue;
    }
    let latest = started.at(-1);
    for (; latest && !unpaired.has(latest); latest = started.at(-1)) started.pop();
    const own = additionOf.get(id);
    const undone = latest && isExchange(latest.start, event, latest.firstMs) ? latest : isShortLife(event) && own;
    if (!undone || !unpaired.delete(undone)) stopped.push(event);
    else if (undone === own) vacancies.add({ ...own, stop: event });
    else notePair(undone, event);
    additionOf.delete(id);
  }
  const origins = Array.from(unpaired, ({ origin }) => origin);
  return yield* sorting(origins.reverse(), (one, other) => other.revision - one.revision);
}

/** Capacity that existed before a failure keeps its origin through a restart, so that it cannot replace that failure. */
function resumed(
  { origin, firstMs, stop }: Vacancy,
  start: RegistryEvent,
  failure: TimedFailure | undefined,
): Pick<Addition, 'origin' | 'firstMs'> {
  const isOlder = failure && !follows(origin, failure.event, failure.failedMs);
  return { origin: isOlder ? origin : start, firstMs: isExchange(start, stop) ? firstMs : start.atMs };
}

/** Gives each vacancy to at most one new instance of its environment and region. */
class Vacancies {
  readonly #byKey = new Map<string, Vacancy[]>();
  readonly #taken = new Set<Vacancy>();

  add(vacancy: Vacancy): void {
    for (const key of [placeOf(vacancy.stop), ...this.#ownKeysOf(vacancy.stop)]) {
      const list = this.#byKey.get(key) ?? [];
      this.#byKey.set(key, list);
      list.push(vacancy);
    }
  }

  /** Takes the latest vacancy with the id of the new instance, or else with its addresses. */
  takeOwn(start: RegistryEvent): Vacancy | undefined {
    if (this.#byKey.size === 0) return undefined;
    const [byId, byAddresses] = this.#ownKeysOf(start);
    return this.#take(this.#latest(byId) ?? this.#latest(byAddresses));
  }

  takeRecent(start: RegistryEvent): Vacancy | undefined {
    const latest = this.#latest(placeOf(start));
    return latest && isExchange(start, latest.stop) ? this.#take(latest) : undefined;
  }

  #ownKeysOf(event: RegistryEvent): readonly [string, string] {
    const [id, ...addresses] = namesOf(event.instance);
    return [`${placeOf(event)} ${id}`, `${placeOf(event)} ${addresses.join(' ') || id}`];
  }

  #latest(key: string): Vacancy | undefined {
    const list = this.#byKey.get(key) ?? [];
    while (this.#taken.has(list.at(-1) as Vacancy)) list.pop();
    return list.at(-1);
  }

  #take(vacancy: Vacancy | undefined): Vacancy | undefined {
    if (vacancy) this.#taken.add(vacancy);
    return vacancy;
  }
}
