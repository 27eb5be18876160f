import dnsPacket from 'dns-packet';
import { type Query, readQuery } from '../../shared/listeners/dns-packets.ts';
import { type Records, recordsOf } from './dns-records.ts';

function packetFor(name: string, type: string): Buffer {
  const questions = [{ type, name } as dnsPacket.Question];
  return dnsPacket.encode({ type: 'query', flags: dnsPacket.RECURSION_DESIRED, questions });
}

/** Returns the query with which the agent follows an alias. */
export function queryFor(host: string, type: string): Query | null {
  return readQuery(packetFor(host, type), true);
}

/**
 * Adds the addresses of an outside host to a response that ends with its alias.
 * @param ask returns the response of a recursor, or `null` if there is none
 */
export async function withOutsideAddresses(
  records: Records,
  host: string,
  type: 'A' | 'AAAA',
  ask: (query: Buffer, isTcp: boolean) => Promise<Buffer | null>,
): Promise<Records> {
  const query = packetFor(host, type);
  let found = await ask(query, false);
  if (found && found.readUInt16BE(2) & dnsPacket.TRUNCATED_RESPONSE) found = await ask(query, true);
  if (!found) return records;
  const added = ['CNAME', type].flatMap((wanted) => recordsOf(found).answers.filter((each) => each.type === wanted));
  return { ...records, answers: [...records.answers, ...added] };
}
