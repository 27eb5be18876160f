/** Compares the instances that serve in one environment with those that served before the present change began. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { statedVersion } from '../../model/nodes/instance-names.ts';
import type { RecentFailures } from '../service-past.ts';
import { Change, servingChangeOf } from './change.ts';
import { namesOf } from './exchanges.ts';
import { startingMs } from './rollouts.ts';
import type { Tally } from './tally.ts';
import { findingUnreadyVersions } from './version-changes.ts';

export interface Capacity {
  /** The ids of the listed instances that have failed, or that are still not ready after their time to start. */
  readonly unhealthy: readonly string[];
  /** The removals that count as failures, with the latest first. */
  readonly removed: readonly RegistryEvent[];
  /** The ids of those failed instances, listed or removed, in whose place nothing serves. */
  readonly lacking: readonly string[];
  /** The ids of the instances that still have time to become ready. */
  readonly starting: readonly string[];
  /** The version of the newest instance that has never been ready with that version. */
  readonly version: string | undefined;
  /** How many instances served before those started that are not ready. It is 0 without such instances. */
  readonly before: number;
}

/** What the history says about a service in all its environments. */
export interface Past {
  readonly failures: RecentFailures;
  /** For each instance that is unhealthy only because of a planned restart, the event with which it stopped. */
  readonly restarting: ReadonlyMap<string, RegistryEvent>;
  /** A planned reboot is no rollout, however many instances it takes. */
  isRebooting(id: string): boolean;
  /** Returns the events of the service, with the latest first. */
  events(): Iterable<RegistryEvent>;
  readonly nowMs: number;
}

const whole: Capacity = { unhealthy: [], removed: [], lacking: [], starting: [], version: undefined, before: 0 };

/** @param covers whether an instance belongs to the environment of the tally */
export function* measuring(
  tally: Readonly<Tally>,
  covers: (instance: Instance) => boolean,
  past: Past,
): Sliced<Capacity> {
  const { expired, neverReady, failedStarts, replaced } = past.failures;
  if (expired.length + tally.unhealthy.length + tally.unchecked.size === 0) return whole;
  const removed = expired.filter(({ instance }) => covers(instance));
  const removedIds = new Set(removed.map(idOf));
  const lacking = removed.filter((event) => !failedStarts.has(event)).map(idOf);
  const givenUp = removed.filter((event) => failedStarts.get(event)).map(idOf);
  const starts = removed.flatMap((event) => failedStarts.get(event) ?? []);
  const unhealthy: string[] = [];
  const starting: string[] = [];
  let [newest] = yield* findingUnreadyVersions(tally.unhealthy, past.events());
  for (const id of [...tally.unhealthy, ...tally.unchecked]) {
    if (slice.isOver()) yield;
    const first = neverReady.get(id);
    if (first && first.revision > (newest?.revision ?? 0)) newest = first;
    // An instance that has returned after a failure still counts as that failure, until it is ready.
    if (removedIds.has(id)) continue;
    const start = replaced.has(id) ? undefined : (past.restarting.get(id) ?? first);
    if (start && !past.isRebooting(id)) starts.push(start);
    if (start && start.atMs > past.nowMs - startingMs) starting.push(id);
    else if (!tally.unchecked.has(id)) {
      unhealthy.push(id);
      if (start && !past.restarting.has(id)) givenUp.push(id);
      else if (!replaced.has(id)) lacking.push(id);
    }
  }
  const { peak, departures } = yield* findingChange(tally.serving, starts, covers, past);
  // Instances that were stopped or drained without a successor were taken away on purpose.
  const intended = tally.serving + starts.length + lacking.length;
  const mayBeScaling = peak > intended && tally.serving > 0 && unhealthy.length + removed.length === 0;
  const before = mayBeScaling && (yield* onlyAdding(starts, departures)) ? tally.serving : Math.min(peak, intended);
  const version = newest && statedVersion(newest.instance.registration.version);
  return {
    unhealthy,
    removed,
    lacking: tally.serving < before ? [...lacking, ...givenUp] : lacking,
    starting,
    version,
    before,
  };
}

/** Finds the most instances that served during the change with these starts, and the events that lowered their number. */
function* findingChange(
  serving: number,
  starts: readonly RegistryEvent[],
  covers: (instance: Instance) => boolean,
  past: Past,
): Sliced<{ readonly peak: number; readonly departures: readonly RegistryEvent[] }> {
  const departures: RegistryEvent[] = [];
  if (starts.length === 0) return { peak: 0, departures };
  const firstMs = starts.reduce((first, { atMs }) => Math.min(first, atMs), past.nowMs);
  const change = new Change(serving, firstMs);
  for (const event of past.events()) {
    if (slice.isOver()) yield;
    if (!change.includes(event)) break;
    const growth = servingChangeOf(event, covers);
    if (growth !== 0 || covers(event.instance)) change.take(event, growth);
    if (growth < 0) departures.push(event);
  }
  return { peak: change.peak, departures };
}

/**
 * Tells a scale-out after a scale-in from a rollout. Its starts come after all departures, bring no other version, and
 * reuse no id or address.
 * @param departures with the latest first
 */
function* onlyAdding(starts: readonly RegistryEvent[], departures: readonly RegistryEvent[]): Sliced<boolean> {
  const [names, versions] = [new Set<string>(), new Set<string>()];
  for (const { instance } of departures) {
    if (slice.isOver()) yield;
    versions.add(instance.registration.version);
    for (const name of namesOf(instance)) names.add(name);
  }
  for (const { instance, revision } of starts) {
    if (slice.isOver()) yield;
    versions.add(instance.registration.version);
    if (revision < (departures[0]?.revision ?? 0) || namesOf(instance).some((name) => names.has(name))) return false;
  }
  return versions.size === 1;
}

function idOf({ instance }: RegistryEvent): string {
  return instance.registration.id;
}
