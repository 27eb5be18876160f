/** Counts the listed instances of a service by environment, and by what the traffic table says about them. */

import { type Sliced, slice } from '../../base/slices.ts';
import { environmentOf, minUpOf } from '../../model/drains/guard.ts';
import type { Instance } from '../../model/machine.ts';
import { membersService } from '../../model/members-service.ts';
import { isNodeInstance } from '../../model/nodes/nodes.ts';
import type { Unserved } from '../../model/overview.ts';
import type { Environment } from '../../model/records.ts';
import { conditionOf, isTakenAsUp } from '../../model/traffic.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import { findingUnserved, isReturnedEverywhere } from '../unserved.ts';
import { isTerminating } from './rollouts.ts';

export interface Tally {
  /** False if no instance names the environment, so that all of them only count as production. */
  isNamed: boolean;
  serving: number;
  /** The instances that are up, and drain. */
  draining: number;
  /** The part of `serving` and `draining` that names the environment. Clients that are set to it use no other instance. */
  readonly named: { serving: number; draining: number };
  unknown: number;
  /** The greatest minimum that an instance declares, or 0. */
  minUp: number;
  /** The instances that no longer serve because their source ends them. */
  terminating: number;
  /** The ids of the other unhealthy instances. */
  readonly unhealthy: string[];
  unserved: Unserved | null;
}

export type Tallies = ReadonlyMap<Environment, Readonly<Tally>>;

/** The tallies of a smaller service are not cached, because counting again is cheap and saves the memory. */
const leastCachedSize = 8;

/** Each change of a service raises its revision, except for a removal, which lowers its size. */
const cache = new WeakMap<ListedService, { revision: number; size: number; tallies: Tallies }>();

export function emptyTally(): Tally {
  const named = { serving: 0, draining: 0 };
  return {
    isNamed: false,
    serving: 0,
    draining: 0,
    unknown: 0,
    terminating: 0,
    named,
    minUp: 0,
    unhealthy: [],
    unserved: null,
  };
}

/**
 * Returns whether the listed instances certainly give no reason for attention. It reads only one instance, so the
 * overview can ask this about every service.
 */
export function isPlainlyUp(service: ListedService): boolean {
  const { size, counts } = service;
  const largest = Math.max(service.sizeIn('production'), service.sizeIn('staging'), service.sizeIn('development'));
  if (service.hasCandidates || service.declaresMinimum) return false;
  if (counts.up < size || (largest > 0 && largest < size)) return false;
  for (const { instance } of service.entries()) return isReturnedEverywhere(instance, size);
  return false;
}

export function* tallying(service: ListedService): Sliced<Tallies> {
  const { revision, size } = service;
  const known = size >= leastCachedSize ? cache.get(service) : undefined;
  if (known?.revision === revision && known.size === size) return known.tallies;
  const tallies = new Map<Environment, Tally>();
  const plain = new Set<Tally>();
  for (const { instance } of service.entries()) {
    const environment = environmentOf(instance);
    let tally = tallies.get(environment);
    if (!tally) {
      tally = emptyTally();
      tallies.set(environment, tally);
      if (!service.hasCandidates && isReturnedEverywhere(instance, size)) plain.add(tally);
    }
    // A node needs attention as a node (`views/nodes.ts`), so its own instance never counts against its service.
    if (isNodeInstance(instance.registration)) {
      plain.add(tally);
      if (isTakenAsUp(instance)) tally.serving++;
    } else count(instance, tally);
    if (slice.isOver()) yield;
  }
  for (const [environment, tally] of tallies) {
    if (plain.has(tally) || service.name === membersService) continue;
    if (tally.serving + tally.draining + tally.unknown === 0) continue;
    tally.unserved = yield* findingUnserved(service, (instance) => environmentOf(instance) === environment);
  }
  if (size >= leastCachedSize) cache.set(service, { revision, size, tallies });
  return tallies;
}

function count(instance: Instance, tally: Tally): void {
  const { name, id, metadata } = instance.registration;
  if (metadata.environment !== undefined) tally.isNamed = true;
  tally.minUp = Math.max(tally.minUp, minUpOf(metadata) ?? 0);
  const add = (kind: 'serving' | 'draining') => {
    tally[kind]++;
    if (metadata.environment !== undefined) tally.named[kind]++;
  };
  const isUp = isTakenAsUp(instance);
  if (!isUp && conditionOf(instance).health === 'unhealthy') {
    if (isTerminating(instance)) tally.terminating++;
    else tally.unhealthy.push(id);
  } else if (name === membersService) {
    // The status of the cluster reports the members that drain or have restarted.
    add('serving');
  } else if (!isUp) tally.unknown++;
  else add(instance.maintenance?.draining ? 'draining' : 'serving');
}
