/**
 * An old answer can have instances that its caller no longer reaches, because another environment has the service now,
 * or because an instance has moved. Only the members know the caller's token and their default environment. So the agent
 * asks them for the caller's instances whatever their health is, and keeps only the parts of those environments.
 */

import type { WatchedRecord } from '../../shared/model/results.ts';
import { environmentIn } from '../../shared/replicated/consul/meta.ts';
import { endpointsOf } from '../../shared/replicated/endpoints.ts';
import { allEnvironments } from '../../shared/replicated/environment-names.ts';
import { readJson } from '../json.ts';
import type { Part } from './answer-parts.ts';
import { type Get, listInstances } from './known-service.ts';
import type { TrafficLookup } from './traffic-lookups.ts';

/** What a member says about one lookup now. */
export interface MembersChoice {
  /** The instances of the service in all environments. */
  readonly listed: readonly WatchedRecord[];
  /** The environments of the instances that the caller reaches. */
  readonly reached: ReadonlySet<string>;
}

export function environmentOfRecord({ metadata }: Pick<WatchedRecord, 'metadata'>): string {
  return metadata.environment ?? 'production';
}

/** Returns `null` if a request fails. */
export async function readChoice(lookup: TrafficLookup, get: Get, bufferBytes: number): Promise<MembersChoice | null> {
  const search = new URLSearchParams([['stale', ''], ...lookup.place]);
  if (lookup.datacenter) search.set('dc', lookup.datacenter);
  const [listed, reply] = await Promise.all([
    listInstances(lookup, get, bufferBytes, { include_environment: allEnvironments }),
    get(`/v1/health/service/${encodeURIComponent(lookup.service)}?${search}`, bufferBytes),
  ]);
  const entries = reply?.status === 200 && readJson(reply.body);
  if (!Array.isArray(entries)) return null;
  return { listed, reached: new Set(entries.map(({ Service }) => environmentIn(Service?.Meta ?? {}) ?? 'production')) };
}

/**
 * An address in DNS has no port, so it also fits the instances of other environments on the same host. Returns a part that
 * does not stand for those neighbours, because their changes say nothing about the caller's instance.
 */
export function withoutNeighbours(
  part: Part,
  { listed, reached }: MembersChoice,
  past: readonly WatchedRecord[],
): Part {
  const present = new Set(listed.map(environmentOfRecord));
  // If all instances of the caller have expired, its environment is one of those that have no instance.
  const mayBeOwn = (record: WatchedRecord): boolean =>
    reached.size > 0 ? reached.has(environmentOfRecord(record)) : !present.has(environmentOfRecord(record));
  const own = [...listed, ...past].filter((record) => part.isOf(record) && mayBeOwn(record));
  if (own.length === 0) return part;
  // An instance that has moved to another environment, or that has taken over the port, is no neighbour.
  const isOwn = (record: WatchedRecord): boolean =>
    mayBeOwn(record) || own.some((each) => each.id === record.id || sharesEndpoint(each, record));
  return { ...part, isOf: (record) => part.isOf(record) && isOwn(record) };
}

function sharesEndpoint(one: WatchedRecord, other: WatchedRecord): boolean {
  const others = endpointsOf(other.interfaces);
  return endpointsOf(one.interfaces).some(({ host, port }) =>
    others.some((each) => each.host === host && each.port === port),
  );
}

/** @param past what the history has of the instances, latest first, and with their states before each change */
export function isReached({ isOf }: Part, { listed, reached }: MembersChoice, past: readonly WatchedRecord[]): boolean {
  const present = listed.filter(isOf).map(environmentOfRecord);
  if (present.length > 0) return present.some((each) => reached.has(each));
  const [last, ...earlier] = past.filter(isOf).map(environmentOfRecord);
  if (last === undefined || reached.has(last)) return true;
  // All instances of the caller may have expired in the cut.
  return reached.size === 0 && earlier.every((each) => each === last);
}
