/** Counts the listed instances of a service by environment, and by what the traffic table says about them. */

import { type Sliced, slice } from '../../base/slices.ts';
import { TopN } from '../../base/top-n.ts';
import { type Drained, isListedBefore, maxDrained } from '../../model/drains/drained-instance.ts';
import { minUpOf } from '../../model/drains/guard.ts';
import { membersService } from '../../model/members-service.ts';
import { isNodeInstance, standsForNodes } from '../../model/nodes/nodes.ts';
import type { Outline } from '../../model/outline.ts';
import { wholeOf } from '../../model/outline.ts';
import type { Unserved } from '../../model/overview.ts';
import type { Environment } from '../../model/records.ts';
import { conditionOf, isTakenAsUp, standingOf } from '../../model/traffic.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import { isTerminating } from '../../roster/sightings.ts';
import { findingUnserved, isReturnedEverywhere } from '../unserved.ts';

export interface Tally {
  serving: number;
  /** The instances that are up, and drain. */
  draining: number;
  /** The instances that count towards a minimum, or are presumed to. A restart of the registry must raise no alarm. */
  counting: number;
  unknown: number;
  /** The ids of those unknown instances that wait for the first result of a check. */
  readonly unchecked: Set<string>;
  /** The draining instances that a verdict lists, in any status. */
  drained: TopN<Drained> | null;
  /** The greatest minimum that an instance declares, or 0. */
  minUp: number;
  /** The instances that no longer serve because their source ends them. */
  terminating: number;
  /** The ids of the other unhealthy instances. */
  readonly unhealthy: string[];
  /** How many of those drain. */
  unhealthyInDrain: number;
  unserved: Unserved | null;
  hasLeader: boolean;
  /** When the oldest serving candidate registered. The time is infinite without such a candidate. */
  candidateSinceMs: number;
}

/** The instances without an environment have the key `undefined`. */
export type Tallies = ReadonlyMap<Environment | undefined, Readonly<Tally>>;

/** The tallies of a smaller service are not cached, because counting again is cheap and saves the memory. */
const leastCachedSize = 8;

/** Each change of a service raises its revision, except for a removal, which lowers its size. */
const cache = new WeakMap<ListedService, { revision: number; size: number; tallies: Tallies }>();

export function emptyTally(): Tally {
  return {
    serving: 0,
    draining: 0,
    unknown: 0,
    terminating: 0,
    counting: 0,
    unchecked: new Set(),
    drained: null,
    minUp: 0,
    unhealthy: [],
    unhealthyInDrain: 0,
    unserved: null,
    hasLeader: false,
    candidateSinceMs: Number.POSITIVE_INFINITY,
  };
}

/**
 * Returns whether the listed instances certainly give no reason for attention. It reads only one instance, so the
 * overview can ask this about every service.
 */
export function isPlainlyUp(service: ListedService): boolean {
  const { size, counts } = service;
  const largest = Math.max(service.sizeIn('production'), service.sizeIn('staging'), service.sizeIn('development'));
  if (service.hasCandidates || service.draining > 0) return false;
  if (service.declaresMinimum && !isKnownToHaveSpare(service)) return false;
  if (counts.up < size || (largest > 0 && largest < size)) return false;
  for (const instance of service.outlines()) return isReturnedEverywhere(instance, size);
  return false;
}

function isKnownToHaveSpare(service: ListedService): boolean {
  const tallies = cachedTallies(service);
  return !!tallies && [...tallies.values()].every(({ counting, minUp }) => counting > minUp);
}

function cachedTallies(service: ListedService): Tallies | undefined {
  const { revision, size } = service;
  const known = size >= leastCachedSize ? cache.get(service) : undefined;
  return known?.revision === revision && known.size === size ? known.tallies : undefined;
}

export function* tallying(service: ListedService): Sliced<Tallies> {
  const { revision, size } = service;
  const known = cachedTallies(service);
  if (known) return known;
  const tallies = new Map<Environment | undefined, Tally>();
  const plain = new Set<Tally>();
  for (const instance of service.outlines()) {
    const { environment } = instance.registration.metadata;
    let tally = tallies.get(environment);
    if (!tally) {
      tally = emptyTally();
      tallies.set(environment, tally);
      if (!service.hasCandidates && isReturnedEverywhere(instance, size)) plain.add(tally);
    }
    // A node needs attention as a node (`views/nodes.ts`), so its own instance never counts against its service.
    if (standsForNodes(service.name) && isNodeInstance(wholeOf(instance.registration))) {
      plain.add(tally);
      if (standingOf(instance).serves) tally.serving++;
    } else count(instance, tally);
    if (slice.isOver()) yield;
  }
  for (const [environment, tally] of tallies) {
    if (plain.has(tally) || service.name === membersService) continue;
    if (tally.serving + tally.draining + tally.unknown === 0) continue;
    tally.unserved = yield* findingUnserved(service, environment);
  }
  if (size >= leastCachedSize) cache.set(service, { revision, size, tallies });
  return tallies;
}

function count(instance: Outline, tally: Tally): void {
  const { registration, maintenance } = instance;
  const { name, id, metadata } = registration;
  const { serves, countsTowardsMinimum, hasFailed } = standingOf(instance);
  tally.minUp = Math.max(tally.minUp, minUpOf(metadata) ?? 0);
  if (countsTowardsMinimum || (serves && instance.presumed && conditionOf(instance).health === 'presumed'))
    tally.counting++;
  if (instance.leaderToken !== undefined) tally.hasLeader = true;
  if (serves && registration.candidate)
    tally.candidateSinceMs = Math.min(tally.candidateSinceMs, instance.registeredAtMs);
  // The status of the cluster reports the members that drain or have restarted.
  if (serves || (name === membersService && !hasFailed)) {
    tally.serving++;
    return;
  }
  if (maintenance?.draining) {
    tally.drained ??= new TopN(maxDrained, isListedBefore);
    tally.drained.take({ registration: wholeOf(registration), maintenance });
    if (hasFailed && !isTerminating(instance)) tally.unhealthyInDrain++;
  }
  if (hasFailed && isTerminating(instance)) tally.terminating++;
  else if (hasFailed) tally.unhealthy.push(id);
  else if (isTakenAsUp(instance)) tally.draining++;
  else {
    tally.unknown++;
    if (conditionOf(instance).health === 'unchecked') tally.unchecked.add(id);
  }
}
