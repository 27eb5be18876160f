import { type Sliced, slice, sorting } from '../../../shared/base/slices.ts';
import { leaderLimitMsOf } from '../../../shared/model/leader-limit.ts';
import { preferenceOf } from '../../../shared/model/regions/nearest.ts';
import type { Matcher } from '../../../shared/model/selector/selector.ts';
import { type Choice, choiceOf, never, traffic } from '../../../shared/model/traffic.ts';
import { xdsEndpointOf } from '../../../shared/model/xds/endpoint.ts';
import { zoneOf } from '../../../shared/model/zone.ts';
import { conditionOf } from '../../../shared/replicated/conditions.ts';
import { type Endpoint, endpointText } from '../../../shared/replicated/endpoints.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { defaultWeight } from '../../../shared/replicated/maintenance.ts';
import { listOfferedInterfaces } from './offered-interfaces.ts';

/** An address that may get calls. */
export interface XdsCandidate extends Endpoint {
  readonly choice: Choice;
  /** The peer region of a copy. It is empty for a local instance. */
  readonly datacenter: string;
  /** The result of `preferenceOf`, or 0 for a local instance that ranks before all copies. */
  readonly preference: number;
  /** The instance's `metadata.region`. It is empty for an instance without one. */
  readonly region: string;
  /** The instance's `metadata.zone`. It is empty for an instance without one. */
  readonly zone: string;
  readonly weight: number;
  readonly registeredAtMs: number;
  /** The revision of the instance if it is `up`, and otherwise 0. */
  readonly upRevision: number;
  /** The result of `leaderLimitMsOf`. */
  readonly leaderLimitMs: number;
}

/** Endpoints that a client treats alike. xDS calls such a group a locality. */
export interface Group {
  readonly region: string;
  /** Together with the region, this text identifies the group. It stays the same when other groups come and go. */
  readonly subZone: string;
  /** A client uses the groups with the lowest priority in which it can reach an endpoint. */
  readonly priority: number;
  /** The group's share of the calls among the groups of its priority. */
  readonly weight: number;
  readonly endpoints: readonly (Endpoint & { readonly weight: number })[];
}

/** Clients reject a service if the weights of one priority add up to more than 32 bits. This leaves room for rounding up. */
const maxTotalWeight = 2 ** 31;

/** Envoy rejects a service that has a greater priority. Only a service in dozens of regions has that many. */
const lastPriority = 128;

/** Finds the instances that match a name and get traffic, which the table in `shared/model/traffic.ts` decides. */
export function* findingCandidates(
  instances: readonly Instance[],
  isSelected: Matcher,
  interfaceType?: string,
): Sliced<XdsCandidate[]> {
  const candidates: XdsCandidate[] = [];
  for (const instance of instances) {
    if (slice.isOver()) yield;
    const { registration, maintenance, registeredAtMs, status, revision } = instance;
    const condition = conditionOf(instance);
    const choice = choiceOf(condition, 'xds');
    const endpoint =
      choice !== never && isSelected(instance) && xdsEndpointOf(listOfferedInterfaces(registration), interfaceType);
    if (!endpoint) continue;
    const weight = maintenance?.weight ?? defaultWeight;
    const { host, port } = endpoint;
    const region = registration.metadata.region ?? '';
    const zone = zoneOf(registration.metadata);
    const { datacenter = '' } = registration;
    // Among local instances, the client's region counts before the status, so their rank alone decides.
    const isNear = datacenter === '' && condition.drain === null;
    const preference = isNear ? 0 : preferenceOf(condition, registration);
    const upRevision = status === 'up' ? revision : 0;
    const leaderLimitMs = leaderLimitMsOf(instance);
    candidates.push({
      host,
      port,
      choice,
      datacenter,
      preference,
      region,
      zone,
      weight,
      registeredAtMs,
      upRevision,
      leaderLimitMs,
    });
  }
  return candidates;
}

/** What decides the priority of an endpoint. */
interface Standing extends Pick<XdsCandidate, 'preference' | 'datacenter'> {
  readonly rank: number;
  readonly isInOwnZone: boolean;
}

/** Sorts the better standing first. Regions with the same distance are ordered by name, as for `nearest`. */
function compare(one: Standing, other: Standing): number {
  const byName = one.datacenter === other.datacenter ? 0 : one.datacenter < other.datacenter ? -1 : 1;
  const byZone = Number(other.isInOwnZone) - Number(one.isInOwnZone);
  return one.preference - other.preference || byName || one.rank - other.rank || byZone;
}

/**
 * Arranges the candidates as gRPC clients need them. Clients reject a service that has an address twice or a gap in its
 * priorities. They ignore the weights of endpoints, so each weight gets a group of its own. By default, Envoy does the
 * opposite: it reads the weights of endpoints, and ignores those of groups.
 */
export function* grouping(candidates: readonly XdsCandidate[], clientRegion: string, clientZone = ''): Sliced<Group[]> {
  const standingOf = ({ choice, region, zone, datacenter, preference }: XdsCandidate): Standing => {
    const isFar = datacenter === '' && clientRegion !== '' && region !== '' && region !== clientRegion;
    const rank = (choice >= traffic.draining.xds ? 100 : 0) + (isFar ? 10 : 0) + choice;
    // A zone of another region can have the same name, and is no nearer for that.
    const isInOwnZone = datacenter === '' && !isFar && clientZone !== '' && zone === clientZone;
    return { preference, datacenter, rank, isInOwnZone };
  };
  // An address appears twice when a process restarts with a new id, or is registered in two regions. The better standing
  // wins, and then the later registration.
  const byAddress = new Map<string, XdsCandidate>();
  for (const candidate of candidates) {
    if (slice.isOver()) yield;
    const address = endpointText(candidate);
    const other = byAddress.get(address);
    const lead = other
      ? compare(standingOf(other), standingOf(candidate)) || candidate.registeredAtMs - other.registeredAtMs
      : 1;
    if (lead > 0) byAddress.set(address, candidate);
  }

  const groups = new Map<string, Standing & { region: string; subZone: string; sum: number; all: XdsCandidate[] }>();
  let total = 0;
  for (const candidate of byAddress.values()) {
    if (slice.isOver()) yield;
    const { region, weight, datacenter } = candidate;
    const standing = standingOf(candidate);
    const place = standing.isInOwnZone ? '-own-zone' : datacenter && `-in-${datacenter}`;
    // The distance is no part of the text, so that a client keeps its connections when a distance changes.
    const subZone = `rank-${standing.rank}-weight-${weight}${place}`;
    const key = `${subZone} ${region}`;
    const group = groups.get(key) ?? { ...standing, region, subZone, sum: 0, all: [] };
    groups.set(key, group);
    group.all.push(candidate);
    group.sum += weight;
    total += weight;
  }

  const sorted = yield* sorting([...groups.values()], compare);
  const divisor = Math.ceil(total / maxTotalWeight);
  let priority = 0;
  return sorted.map((group, position) => {
    if (compare(sorted[position - 1] ?? group, group) !== 0 && priority < lastPriority) priority++;
    const { region, subZone, sum, all } = group;
    return { region, subZone, priority, weight: Math.ceil(sum / divisor), endpoints: all };
  });
}
