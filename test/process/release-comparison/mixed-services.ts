/** Recognises the lookups in which the latest release mixes production's instances with those of other environments. */

import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { sendHttp } from '../../visibility/channels.ts';
import { adminToken, type Side } from './side.ts';

export const hasWord = (text: string, word: string): boolean =>
  new RegExp(`(?<![a-z\\d-])${word.replaceAll('.', '\\.')}(?![a-z\\d-])`).test(text);

const isOfProduction = ({ metadata }: InstanceRecord): boolean =>
  (metadata.environment ?? 'production') === 'production';

function hostsOf(records: readonly InstanceRecord[]): string[] {
  return records.flatMap(({ interfaces }) => /\/\/\[?(.+?)\]?:\d+(\/|$)/.exec(interfaces.REST ?? '')?.[1] ?? []);
}

/** Returns whether a response has the address of one of the instances. An address that others have too shows nothing. */
function shows(response: unknown, own: readonly InstanceRecord[], others: readonly InstanceRecord[]): boolean {
  return hostsOf(own).some((host) => !hostsOf(others).includes(host) && hasWord(JSON.stringify(response), host));
}

/** Returns whether the list for editors has the MCP server of one of the instances. */
function offers(response: unknown, records: readonly InstanceRecord[]): boolean {
  const text = JSON.stringify(response);
  return records.some(({ interfaces }) => interfaces.MCP && text.includes(JSON.stringify(interfaces.MCP)));
}

/**
 * Returns whether a request names no environment, its service runs outside production although production claims it, and
 * the response of this build has the instances of only one of these two sides. A search and the list for editors
 * need not name a service, so there the release must have found such a service on the other side than the caller's.
 */
export async function separatesEnvironments(
  { member }: Side,
  request: string,
  [released, built]: readonly unknown[],
): Promise<boolean> {
  if (['production', 'prod', 'staging', 'development'].some((each) => hasWord(request, each))) return false;
  const { body } = await sendHttp(member, adminToken, { method: 'GET', path: '/v1/services?datacenter=*' });
  const all: readonly InstanceRecord[] = body;
  return [...new Set(all.map(({ name }) => name))].some((service) => {
    const records = all.filter(({ name }) => name === service);
    const [inside, outside] = [records.filter(isOfProduction), records.filter((each) => !isOfProduction(each))];
    const isClaimed = inside.length > 0 || outside.some(({ claims }) => claims?.includes('production'));
    if (!isClaimed || outside.length === 0) return false;
    // The token of the reader is limited to staging, so that caller prefers staging.
    const [own, foreign] = hasWord(request, 'reader') ? [outside, inside] : [inside, outside];
    if (request.includes('/v0.1/servers')) return offers(released, foreign) && !offers(built, foreign);
    if (hasWord(request, 'task')) return shows(released, foreign, own) && !shows(built, foreign, own);
    return hasWord(request, service) && !(shows(built, inside, outside) && shows(built, outside, inside));
  });
}
