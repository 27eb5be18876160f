/**
 * A cluster with a new identity has either lost its data, or was recovered with it. Its empty result is true if it has
 * any instance of the service that the caller reaches, whatever the tags and the health of that instance.
 */

import { Ending } from '../../client/calls/ending.ts';
import type { Facilities } from '../../client/calls/facilities.ts';
import { nativeNamesOf } from '../../shared/model/consul/native-names.ts';
import { reachedRecords } from '../../shared/model/selector/reach.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { bearer, type MemberConnection, type Reply } from '../forward/member-connection.ts';
import { readJson } from '../json.ts';
import { type AskedService, type Question, serviceOf } from './questions.ts';
import { trafficLookupOf } from './traffic-lookups.ts';

/** A DNS query waits for these requests, and resolvers give up after 2 to 5 s. */
const timeoutMs = 1_000;

/** Reads from a member with the token of a question. It returns `null` if the request fails. */
export type Get = (target: string, bufferBytes: number) => Promise<Reply | null>;

/**
 * Asks the question again if the member knows its service. The first result cannot be used, because the service may have
 * registered only after that result.
 * @param needsProduction whether only an instance of production makes the service known
 * @returns `null` if the question names no service, if the member does not know the service, or if a request fails
 */
export async function askAgainIfKnown(
  { target, token }: Pick<Question, 'target' | 'token'>,
  member: Pick<MemberConnection, 'send'>,
  facilities: Facilities,
  bufferBytes: number,
  needsProduction = false,
): Promise<Reply | null> {
  const asked = serviceOf(target);
  if (!asked) return null;
  const get = readerAt(member, token, facilities);
  const listed = await listInstances(asked, get, bufferBytes);
  // The records say who asks. The return of production's instances shows nothing about those of staging.
  const known = trafficLookupOf(target)?.place.length === 0 ? reachedRecords(listed, 'plain') : listed;
  const isKnown = known.some(
    (each) => !needsProduction || (each.metadata.environment ?? 'production') === 'production',
  );
  return isKnown ? get(target, bufferBytes) : null;
}

/** Returns the instances under the first of the service's native names that has any. A failed request counts as empty. */
export async function listInstances(
  { service, datacenter }: AskedService,
  get: Get,
  bufferBytes: number,
  filter: Readonly<Record<string, string>> = {},
): Promise<readonly InstanceRecord[]> {
  const search = new URLSearchParams({ consistency: 'stale', ...(datacenter && { datacenter }), ...filter });
  for (const name of nativeNamesOf(service)) {
    const reply = await get(`/v1/services/${encodeURIComponent(name)}/instances?${search}`, bufferBytes);
    const records = reply?.status === 200 && readJson(reply.body);
    if (Array.isArray(records) && records.length > 0) return records;
  }
  return [];
}

/** Returns a function for further reads before the agent answers. They share one time limit, and a failed read gives `null`. */
export function readerAt(
  member: Pick<MemberConnection, 'send'>,
  token: string | undefined,
  facilities: Facilities,
): Get {
  const endsAtMs = facilities.monotonicMs() + timeoutMs;
  return async (target, bufferBytes) => {
    const ending = new Ending([], Math.max(1, endsAtMs - facilities.monotonicMs()), facilities);
    try {
      const reply = await member.send({ method: 'GET', target, headers: bearer(token), bufferBytes }, ending.signal);
      reply.rest?.destroy();
      return reply;
    } catch {
      return null;
    } finally {
      ending.release();
    }
  };
}
