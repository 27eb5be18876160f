/**
 * A cluster with a new identity has either lost its data, or was recovered with it. Its empty result is true if it has
 * any instance of the service, whatever the tags, the environment and the health of that instance.
 */

import querystring from 'node:querystring';
import { Ending } from '../../client/calls/ending.ts';
import type { Facilities } from '../../client/calls/facilities.ts';
import { dnsQueryPath } from '../../shared/listeners/agent-protocol.ts';
import { parseName } from '../../shared/listeners/dns-names.ts';
import { readQuery } from '../../shared/listeners/dns-packets.ts';
import { nativeNamesOf } from '../../shared/model/consul/native-names.ts';
import { bearer, type MemberConnection, type Reply } from '../forward/member-connection.ts';
import { isEmpty, type Question } from './questions.ts';

/** A DNS query waits for these requests, and resolvers give up after 2 to 5 s. */
const timeoutMs = 1_000;

const servicePath = /^(?:\/v1\/(?:health\/(?:service|checks)|catalog\/service)|(?:\/v1)?\/services)\/([^/]+)/;

/**
 * Asks the question again if the member knows its service. The first result cannot be used, because the service may have
 * registered only after that result.
 * @returns `null` if the question names no service, if the member does not know the service, or if a request fails
 */
export async function askAgainIfKnown(
  { target, token }: Pick<Question, 'target' | 'token'>,
  member: Pick<MemberConnection, 'send'>,
  facilities: Facilities,
  bufferBytes: number,
): Promise<Reply | null> {
  const asked = serviceOf(target);
  if (!asked) return null;
  const get = readerAt(member, token, facilities);
  const { service, datacenter } = asked;
  const search = new URLSearchParams({ consistency: 'stale', ...(datacenter && { datacenter }) });
  for (const name of nativeNamesOf(service)) {
    const list = `/v1/services/${encodeURIComponent(name)}/instances?${search}`;
    const listed = await get(list, bufferBytes);
    if (listed?.status === 200 && !isEmpty(list, { ...listed, headers: {} })) return get(target, bufferBytes);
  }
  return null;
}

/** Returns a function for further reads before the agent answers. They share one time limit, and a failed read gives `null`. */
export function readerAt(
  member: Pick<MemberConnection, 'send'>,
  token: string | undefined,
  facilities: Facilities,
): (target: string, bufferBytes: number) => Promise<Reply | null> {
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

/** Returns `null` if the question is not about one service. */
export function serviceOf(
  target: string,
): { readonly service: string; readonly datacenter?: string | undefined } | null {
  const { pathname, searchParams } = new URL(target, 'http://member');
  if (pathname === dnsQueryPath) {
    const query = readQuery(Buffer.from(searchParams.get('dns') ?? '', 'base64url'), true);
    // The agent does not know the name of the members' region, so it passes on any region that the name has.
    const name = query && parseName(query.labels.slice(0, -1), '');
    return name?.kind === 'service' ? name : null;
  }
  const [, service] = servicePath.exec(pathname) ?? [];
  const datacenter = searchParams.get('dc') ?? searchParams.get('datacenter') ?? undefined;
  return service === undefined ? null : { service: querystring.unescape(service), datacenter };
}
