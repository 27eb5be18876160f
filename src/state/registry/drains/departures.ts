/** An instance that returns to a drained node gets the node's drain, so the guard counts those that have just left. */

import { canHaveSpellings, consulNameOf } from '../../../shared/replicated/consul/spellings.ts';
import { countOf, type Shortfall } from '../../../shared/replicated/drains/guard.ts';
import { minUpOf } from '../../../shared/replicated/drains/min-up.ts';
import { shortFailureMs } from '../../../shared/replicated/drains/runs.ts';
import { shortFailureOf, startOfCrashLoop } from '../../../shared/replicated/drains/short-failures.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { holdersOf } from '../../../shared/replicated/maintenance.ts';
import { isNodeInstance, nodeKey, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { DrainGuard, Registration } from '../../../shared/replicated/records.ts';
import { checkCounts, parsed } from '../../instance-encoding/stored-values.ts';
import { unitAt } from '../legacy/older-drains.ts';
import { siteHashOf } from './removed-drains.ts';
import { needsNoTurn } from './runs.ts';
import type { Now } from './turns.ts';

/**
 * The removal of an instance from a node. Unlike a tombstone, it outlasts the return of the instance, and so can show a
 * crash loop. Its metadata has only the node, the environment and the minimum.
 */
export interface Departure extends Pick<Registration, 'name' | 'id' | 'metadata'> {
  /** The name of the node in lower case. */
  readonly node: string;
  readonly place?: string;
  /** The spelling, even if it equals the name. It is absent if the name can have no other one, and at older feature levels. */
  readonly consul_name?: string;
  readonly leaseId: number;
  readonly lifeMs: number;
  readonly atLeaseMs: number;
}

export function departureOf(instance: Instance, now: Now): Departure | null {
  const { registration, maintenance, leaseId, registeredAtMs } = instance;
  const node = registration.compat?.consul.hosted && nodeNameOf(registration);
  if (!node || isNodeInstance(registration)) return null;
  // An agent that returns asks for its maintenance again, and must get it.
  if (holdersOf(maintenance).includes('maintenance')) return null;
  const { name, id, metadata } = registration;
  const { environment } = metadata;
  const place = siteHashOf(registration);
  return {
    name,
    id,
    metadata: { [nodeKey]: node, ...(environment && { environment }), min_up: minUpOf(metadata) ?? 0 },
    node: node.toLowerCase(),
    ...(place && { place }),
    ...(canHaveSpellings(name) && { consul_name: consulNameOf(registration) ?? name }),
    leaseId,
    lifeMs: Math.max(0, now.wallMs - registeredAtMs),
    atLeaseMs: now.leaseMs,
  };
}

export function parseDeparture(line: string): Departure {
  const departure = parsed<Departure>(line);
  const { name, id, node, metadata, leaseId, lifeMs, atLeaseMs } = departure;
  checkCounts(leaseId, lifeMs, atLeaseMs, metadata?.min_up);
  if ([name, id, node].some((each) => typeof each !== 'string'))
    throw new Error(`The snapshot is damaged: the removal of '${name}/${id}' from its node is not valid.`);
  return departure;
}

/** The departures of one service with the same need get the same count. */
const needOf = ({ metadata, consul_name }: Departure): string =>
  `${metadata.environment} ${metadata.min_up} ${consul_name}`;

/** Returns one departure for each need, among the departures of a service that are recent enough to refuse a drain. */
export function findRecentNeeds(departures: readonly Departure[], { leaseMs }: Now): Departure[] {
  const recent = departures.filter(({ atLeaseMs }) => leaseMs - atLeaseMs < shortFailureMs);
  return [...new Map(recent.map((each) => [needOf(each), each])).values()];
}

/**
 * Returns the refusal for a needed instance that has just left a node. It also holds while that instance starts again.
 * @param departures those of one service from the node, with the newest first
 * @param listed all instances of that service
 * @param ids its instances at the node
 */
export function shortfallOfDepartures(
  guard: DrainGuard,
  departures: readonly Departure[],
  listed: readonly InstanceHeader[],
  ids: readonly string[],
  now: Now,
): Shortfall | null {
  const settled = new Set(
    listed.filter((each) => needsNoTurn(each.maintenance, guard)).map((each) => each.registration.id),
  );
  // A count reads the whole service, so it is not repeated for each of many short-lived containers.
  const spared = new Set<string>();
  for (const last of departures) {
    const { id, place, metadata } = last;
    if (now.leaseMs - last.atLeaseMs >= shortFailureMs) break;
    const need = needOf(last);
    if (settled.has(id) || spared.has(need)) continue;
    const own = departures.filter((each) => each.id === id || (place !== undefined && each.place === place));
    for (const each of own) settled.add(each.id);
    const since = startOfCrashLoop(own, ({ lifeMs }) => lifeMs) ?? last;
    const minimum = Math.max(guard.min_up ?? 0, minUpOf(metadata) ?? 0);
    const count = countOf(last, listed, ids, minimum, unitAt(now), now.has);
    const refusal = shortFailureOf(id, now.leaseMs - since.atLeaseMs, count, now.wallMs);
    if (refusal) return refusal;
    if (count.counting_total >= count.min_up) spared.add(need);
  }
  return null;
}
