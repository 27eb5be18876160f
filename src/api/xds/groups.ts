import { type Sliced, slice, sorting } from '../../base/slices.ts';
import { type Endpoint, endpointText } from '../../model/endpoints.ts';
import type { Instance } from '../../model/machine.ts';
import { defaultWeight } from '../../model/maintenance.ts';
import { type Choice, choiceOf, conditionOf, never, traffic } from '../../model/traffic.ts';
import { xdsEndpointOf } from '../../model/xds/endpoint.ts';
import { selectorOf, type XdsName } from './names.ts';

/** An address that may get calls. */
export interface Candidate extends Endpoint {
  readonly choice: Choice;
  /** It is empty for an instance without a region. */
  readonly region: string;
  readonly weight: number;
  readonly registeredAtMs: number;
  /** The revision of the instance if it is `up`, and otherwise 0. */
  readonly upRevision: number;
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
  readonly endpoints: readonly Endpoint[];
}

/** Clients reject a service if the weights of one priority add up to more than 32 bits. This leaves room for rounding up. */
const mostTotalWeight = 2 ** 31;

/** Finds the instances that match a name and get traffic, which the table in `model/traffic.ts` decides. */
export function* findingCandidates(instances: readonly Instance[], name: XdsName): Sliced<Candidate[]> {
  const isSelected = selectorOf(name, instances);
  const candidates: Candidate[] = [];
  for (const instance of instances) {
    if (slice.isOver()) yield;
    const { registration, maintenance, registeredAtMs, status, revision } = instance;
    const choice = choiceOf(conditionOf(instance), 'xds');
    const endpoint = choice !== never && isSelected(instance) && xdsEndpointOf(registration.interfaces);
    if (!endpoint) continue;
    const weight = maintenance?.weight ?? defaultWeight;
    const { host, port } = endpoint;
    const region = registration.metadata.region ?? '';
    candidates.push({ host, port, choice, region, weight, registeredAtMs, upRevision: status === 'up' ? revision : 0 });
  }
  return candidates;
}

/**
 * Arranges the candidates as gRPC clients need them. Clients reject a service that has an address twice or a gap in its
 * priorities. They ignore the weights of endpoints, so each weight gets a group of its own.
 */
export function* grouping(candidates: readonly Candidate[], clientRegion: string): Sliced<Group[]> {
  const rankOf = ({ choice, region }: Candidate) => {
    const isFar = clientRegion !== '' && region !== '' && region !== clientRegion;
    return (choice >= traffic.draining.xds ? 100 : 0) + (isFar ? 10 : 0) + choice;
  };
  // An address appears twice when a process restarts with a new id. The better rank wins, and then the later registration.
  const byAddress = new Map<string, Candidate>();
  for (const candidate of candidates) {
    if (slice.isOver()) yield;
    const address = endpointText(candidate);
    const other = byAddress.get(address);
    const lead = other ? rankOf(other) - rankOf(candidate) || candidate.registeredAtMs - other.registeredAtMs : 1;
    if (lead > 0) byAddress.set(address, candidate);
  }

  const groups = new Map<string, { region: string; subZone: string; rank: number; sum: number; all: Endpoint[] }>();
  let total = 0;
  for (const candidate of byAddress.values()) {
    if (slice.isOver()) yield;
    const { region, weight } = candidate;
    const rank = rankOf(candidate);
    const subZone = `rank-${rank}-weight-${weight}`;
    const key = `${subZone} ${region}`;
    const group = groups.get(key) ?? { region, subZone, rank, sum: 0, all: [] };
    groups.set(key, group);
    group.all.push(candidate);
    group.sum += weight;
    total += weight;
  }

  const sorted = yield* sorting([...groups.values()], (one, other) => one.rank - other.rank);
  const ranks = [...new Set(sorted.map(({ rank }) => rank))];
  const divisor = Math.ceil(total / mostTotalWeight);
  return sorted.map(({ region, subZone, rank, sum, all }) => ({
    region,
    subZone,
    priority: ranks.indexOf(rank),
    weight: Math.ceil(sum / divisor),
    endpoints: all,
  }));
}
