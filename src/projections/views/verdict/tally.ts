/** Counts the listed instances of a service by environment, and by what the traffic table says about them. */

import { atMost } from '../../../shared/base/lazy-list.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { TopN } from '../../../shared/base/top-n.ts';
import { type Drained, isListedBefore, maxDrained } from '../../../shared/model/drains/drained-instance.ts';
import type { Unserved } from '../../../shared/model/overview.ts';
import { isPresumed } from '../../../shared/model/presumptions.ts';
import { isWithin, type Reach } from '../../../shared/model/selector/reach.ts';
import { conditionOf, isTakenAsUp, standingOf } from '../../../shared/replicated/conditions.ts';
import { areOneService } from '../../../shared/replicated/consul/spellings.ts';
import { environmentOf } from '../../../shared/replicated/drains/guard.ts';
import { minUpOf } from '../../../shared/replicated/drains/min-up.ts';
import { serverKey } from '../../../shared/replicated/drains/servers.ts';
import { unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import { membersService } from '../../../shared/replicated/members-service.ts';
import { isNodeInstance, standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { Row } from '../../../state/registry/catalog/rows.ts';
import { isTerminating } from '../../roster/observations.ts';
import { placeOf, type Sharing } from '../reach.ts';
import type { Covers } from '../subject.ts';
import { environmentsOf } from '../subject.ts';
import { findingUnserved, isReturnedEverywhere } from '../unserved.ts';
import type { Records } from './index.ts';
import { isRowNotChecked } from './not-checked.ts';
import { findEarlierIds, findSurplusIds, type SurplusIds } from './surplus-ids.ts';

export interface Tally {
  serving: number;
  /** How many of the serving ids belong to a process for which another id stands. */
  repeats: number;
  /** The serving processes that have neither heartbeats nor a check of their own. */
  notChecked: number;
  /** The serving processes that are unknown since the registry restarted. */
  presumed: number;
  /** The instances that are up, and drain. */
  draining: number;
  /** The instances that count towards a minimum, or are presumed to. A restart of the registry must raise no alarm. */
  counting: number;
  /** This is true if an instance with a minimum may be a worker, whose drain would take several instances. */
  mayHaveWorkers: boolean;
  unknown: number;
  /** The ids of those unknown instances that wait for the first result of a check. */
  readonly unchecked: Set<string>;
  /** The draining instances that a verdict lists, in any status. */
  drained: TopN<Drained> | null;
  /** The greatest minimum that an instance declares, or 0. */
  minUp: number;
  /** The metrics show these counts of the processes that do not serve. The other such counts are those of ids. */
  readonly idle: IdleProcesses;
  /** The instances that no longer serve because their source ends them. */
  terminating: number;
  /** The ids of the other unhealthy instances. */
  readonly unhealthy: string[];
  unserved: Unserved | null;
  hasLeader: boolean;
  /** The instances that are marked as shared, and how many of them serve. */
  shared: number;
  sharedServing: number;
  /** The instances without a label, which the members may share too, and how many of them serve. */
  unlabelled: number;
  unlabelledServing: number;
  /** When the oldest serving candidate registered. The time is infinite without such a candidate. */
  candidateSinceMs: number;
}

interface IdleProcesses {
  /** The processes that are up and drain, or that their source ends. */
  leaving: number;
  unhealthyInDrain: number;
  unknown: number;
  /** How many of the unknown processes wait for the first result of a check. */
  unchecked: number;
}

/** Production's tally includes the instances without a label. It has the key `undefined` if it has no others. */
export type Tallies = ReadonlyMap<Environment | undefined, Readonly<Tally>>;

/** The tallies of a smaller service are not cached, because counting again is cheap and saves the memory. */
const minCachedSize = 8;

/** Each change of a service raises its revision, except for a removal, which lowers its size. */
const cache = new WeakMap<ListedService, { revision: number; size: number; tallies: Tallies }>();

const maxPlainLooks = 1_000;
const noTallies: Tallies = new Map();

export function emptyTally(): Tally {
  return {
    serving: 0,
    repeats: 0,
    notChecked: 0,
    presumed: 0,
    draining: 0,
    unknown: 0,
    terminating: 0,
    counting: 0,
    mayHaveWorkers: false,
    unchecked: new Set(),
    drained: null,
    minUp: 0,
    unhealthy: [],
    idle: { leaving: 0, unhealthyInDrain: 0, unknown: 0, unchecked: 0 },
    unserved: null,
    hasLeader: false,
    shared: 0,
    sharedServing: 0,
    unlabelled: 0,
    unlabelledServing: 0,
    candidateSinceMs: Number.POSITIVE_INFINITY,
  };
}

/**
 * Returns whether the listed instances certainly give no reason for attention. It reads only as far as the first
 * instance of each environment.
 */
export function isPlainlyUp(service: ListedService): boolean {
  const { size, counts } = service;
  if (service.hasCandidates || service.draining > 0) return false;
  if (service.declaresMinimum && !isKnownToHaveSpare(service)) return false;
  if (counts.up < size) return false;
  const unseen = new Set(environmentsOf(service));
  for (const instance of atMost(service.headers(), maxPlainLooks)) {
    if (unseen.delete(instance.registration.metadata.environment) && !isReturnedEverywhere(instance, size))
      return false;
    if (unseen.size === 0) return true;
  }
  return false;
}

function isKnownToHaveSpare(service: ListedService): boolean {
  const tallies = cachedTallies(service);
  return !!tallies && [...tallies.values()].every((tally) => tally.counting > tally.minUp && !tally.mayHaveWorkers);
}

function cachedTallies(service: ListedService): Tallies | undefined {
  const { revision, size } = service;
  const known = size >= minCachedSize ? cache.get(service) : undefined;
  return known?.revision === revision && known.size === size ? known.tallies : undefined;
}

export function* tallying(service: ListedService | undefined): Sliced<Tallies> {
  if (!service) return noTallies;
  const { revision, size } = service;
  const known = cachedTallies(service);
  if (known) return known;
  const tallies = new Map<Environment | undefined, Tally>();
  const plain = new Set<Tally>();
  const [surplus, earlier] = [findSurplusIds(service), findEarlierIds(service)];
  const tightest = yield* findingTightest(service, surplus);
  const ofUnlabelled = service.sizeIn(assumedEnvironment) > 0 ? assumedEnvironment : undefined;
  for (const instance of service.headers()) {
    const { environment = ofUnlabelled } = instance.registration.metadata;
    let tally = tallies.get(environment);
    if (!tally) {
      tally = emptyTally();
      tallies.set(environment, tally);
      if (!service.hasCandidates && isReturnedEverywhere(instance, size)) plain.add(tally);
    }
    countShared(instance, tally);
    // A node needs attention as a node (`projections/views/nodes.ts`), so its own instance never counts against its service.
    if (standsForNodes(service.name) && isNodeInstance(unpackRegistration(instance.registration))) {
      plain.add(tally);
      if (standingOf(instance).serves) countServing(instance, tally, false);
    } else count(instance, tally, tightest, surplus, earlier);
    if (slice.isOver()) yield;
  }
  for (const [environment, tally] of tallies) {
    if (plain.has(tally) || service.name === membersService) continue;
    if (tally.serving + tally.draining + tally.unknown === 0) continue;
    tally.unserved = yield* findingUnserved(service, environment);
  }
  if (size >= minCachedSize) cache.set(service, { revision, size, tallies });
  return tallies;
}

/** Returns with whom the instances of a tally are shared. They are not if only unshared ones among them serve. */
export function sharedWith(tallies: Tallies, key: Environment | undefined, sharing: Sharing): string | undefined {
  const tally = tallies.get(key);
  if (!tally) return key === undefined ? sharing : undefined;
  const isIdle = tally.serving === 0;
  if ((isIdle ? tally.shared : tally.sharedServing) > 0) return 'all';
  return (isIdle ? tally.unlabelled : tally.unlabelledServing) > 0 ? sharing : undefined;
}

/** Returns the tallies of the instances that a caller gets. */
export function reachedTallies(tallies: Tallies, reach: Reach, sharing: Sharing): Readonly<Tally>[] {
  return [...tallies].flatMap(([environment, tally]) => {
    const placed = { environment, sharedWith: sharedWith(tallies, environment, sharing), claimsProduction: false };
    return isWithin(reach, placed) ? tally : [];
  });
}

type Tightest = ReadonlyMap<Environment, { readonly spelling: string | undefined }> | undefined;

type Minimum = Pick<Tally, 'minUp' | 'counting'>;

/** Returns for each environment the spelling with the fewest spare instances. The verdict states the minimum of that one. */
function* findingTightest(service: ListedService, surplus: SurplusIds): Sliced<Tightest> {
  if (!service.declaresMinimum || !service.clashingSpellings()) return undefined;
  const groups = new Map<string, Minimum & { environment: Environment; spelling: string | undefined; size: number }>();
  for (const instance of service.headers()) {
    const [environment, spelling] = [environmentOf(instance), instance.registration.consulName];
    const key = `${environment} ${spelling ?? ''}`;
    const group = groups.get(key) ?? { environment, spelling, minUp: 0, counting: 0, size: 0 };
    groups.set(key, group);
    group.size++;
    countForMinimum(instance, group, surplus);
    if (slice.isOver()) yield;
  }
  const spareOf = ({ counting, minUp }: Minimum): number => counting - minUp;
  const all = [...groups.values()];
  const together = new Set(all.map(({ environment }) => environment));
  for (const each of together)
    if (!areOneService(all.filter(({ environment }) => environment === each))) together.delete(each);
  const guarded = all
    .filter(({ minUp, environment }) => minUp > 0 && !together.has(environment))
    .sort((a, b) => spareOf(b) - spareOf(a));
  return new Map(guarded.map((group) => [group.environment, group]));
}

function countForMinimum(instance: Row, minimum: Minimum, surplus: SurplusIds): void {
  const { serves, countsTowardsMinimum } = standingOf(instance);
  minimum.minUp = Math.max(minimum.minUp, minUpOf(instance.registration.metadata) ?? 0);
  if (surplus.has(instance.registration.id)) return;
  if (countsTowardsMinimum || (serves && instance.presumed && conditionOf(instance).health === 'presumed'))
    minimum.counting++;
}

function countShared(instance: Row, tally: Tally): void {
  const { environment, sharedWith } = placeOf(instance.registration, undefined);
  if (environment === undefined) {
    tally.unlabelled++;
    if (standingOf(instance).serves) tally.unlabelledServing++;
  }
  if (sharedWith) {
    tally.shared++;
    if (standingOf(instance).serves) tally.sharedServing++;
  }
}

function count(instance: Row, tally: Tally, tightest: Tightest, surplus: SurplusIds, earlier: SurplusIds): void {
  const only = tightest?.get(environmentOf(instance));
  if (!only || only.spelling === instance.registration.consulName) countForMinimum(instance, tally, surplus);
  const { registration } = instance;
  const { name, id, middle, end } = registration;
  if (tally.minUp > 0) tally.mayHaveWorkers ||= end.includes(serverKey) || middle.includes(serverKey);
  const { serves, hasFailed } = standingOf(instance);
  if (instance.leaderToken !== undefined) tally.hasLeader = true;
  if (serves && registration.candidate)
    tally.candidateSinceMs = Math.min(tally.candidateSinceMs, instance.registeredAtMs);
  // The status of the cluster reports the members that drain or have restarted.
  if (serves || (name === membersService && !hasFailed)) countServing(instance, tally, earlier.has(id));
  else countIdle(instance, tally, earlier.has(id) ? 0 : 1);
}

/** @param isRepeat is true if another id stands for the process of the instance */
function countServing(instance: Row, tally: Tally, isRepeat: boolean): void {
  tally.serving++;
  if (isRepeat) {
    tally.repeats++;
    return;
  }
  if (isRowNotChecked(instance.registration)) tally.notChecked++;
  if (isPresumed(instance)) tally.presumed++;
}

/** Returns whether instances serve, and none of them has been observed since the registry restarted. */
export function areOnlyPresumed(tallies: readonly Readonly<Tally>[]): boolean {
  return (
    tallies.some(({ presumed }) => presumed > 0) &&
    tallies.every(({ serving, repeats, presumed }) => presumed === serving - repeats)
  );
}

/** @param processes is 0 if another id stands for the process of the instance */
function countIdle(instance: Row, tally: Tally, processes: 0 | 1): void {
  const { registration, maintenance } = instance;
  const { id } = registration;
  const { hasFailed } = standingOf(instance);
  const { idle } = tally;
  if (maintenance?.draining) {
    tally.drained ??= new TopN(maxDrained, isListedBefore);
    tally.drained.take({ registration: unpackRegistration(registration), maintenance });
    if (hasFailed && !isTerminating(instance)) idle.unhealthyInDrain += processes;
  }
  if (hasFailed && !isTerminating(instance)) tally.unhealthy.push(id);
  else if (hasFailed || isTakenAsUp(instance)) {
    tally[hasFailed ? 'terminating' : 'draining']++;
    idle.leaving += processes;
  } else {
    tally.unknown++;
    idle.unknown += processes;
    if (conditionOf(instance).health !== 'unchecked') return;
    tally.unchecked.add(id);
    idle.unchecked += processes;
  }
}

/** Returns the copies of a service by their peer regions. */
export function* copiesOf({ copies }: Pick<Records, 'copies'>, service: string): Iterable<[string, ListedService]> {
  for (const [region, catalog] of copies?.all() ?? []) {
    const copied = catalog.service(service);
    if (copied) yield [region, copied];
  }
}

/** Returns the number of the covered ids that serve, which is what the events of the history count. */
export function* countingServingIds(service: ListedService | undefined, covers: Covers): Sliced<number> {
  return [...(yield* tallying(service))].reduce((sum, [each, { serving }]) => sum + (covers(each) ? serving : 0), 0);
}
