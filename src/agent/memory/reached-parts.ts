/**
 * An old answer can have instances that its caller no longer reaches, because another environment has claimed the service,
 * or because an instance has moved. Only the members know the caller's token and their default environment. So the agent
 * asks them for the caller's instances whatever their health is, and keeps only the parts of those environments.
 */

import type { WatchedRecord } from '../../shared/model/results.ts';
import { environmentIn } from '../../shared/replicated/consul/meta.ts';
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

/** @param past what the history has of the instances, latest first, and with their states before each change */
export function isReached({ isOf }: Part, { listed, reached }: MembersChoice, past: readonly WatchedRecord[]): boolean {
  const present = listed.filter(isOf).map(environmentOfRecord);
  if (present.length > 0) return present.some((each) => reached.has(each));
  const [last, ...earlier] = past.filter(isOf).map(environmentOfRecord);
  if (last === undefined || reached.has(last)) return true;
  // All instances of the caller may have expired in the cut.
  return reached.size === 0 && earlier.every((each) => each === last);
}
