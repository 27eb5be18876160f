/**
 * The agent asks the members every DNS question in one form, and remembers one complete response for it. These functions
 * turn that response into the response to each caller's query.
 */

import dnsPacket, { type Answer } from 'dns-packet';
import {
  encodeRecord,
  encodeResponse,
  type NamelessAnswer,
  type Query,
  type ResponseCode,
} from '../../shared/listeners/dns-packets.ts';

/** The content of a response. Its aliases come first among the answers, and each one leads to the records after it. */
export interface Records {
  readonly code: ResponseCode;
  readonly answers: readonly Answer[];
  readonly authorities: readonly Answer[];
  readonly additionals: readonly Answer[];
}

/** @throws if the response is malformed */
export function recordsOf(response: Buffer): Records {
  const packet = dnsPacket.decode(response) as dnsPacket.DecodedPacket & { readonly rcode: ResponseCode };
  const { rcode, answers = [], authorities = [], additionals = [] } = packet;
  return { code: rcode, answers, authorities, additionals };
}

function mapped({ code, answers, authorities, additionals }: Records, change: (record: Answer) => Answer): Records {
  return {
    code,
    answers: answers.map(change),
    authorities: authorities.map(change),
    additionals: additionals.map(change),
  };
}

/** Changes the name of each record, and the name to which it points. */
export function renamed(records: Records, rename: (name: string) => string): Records {
  return mapped(records, (record) => {
    const name = rename(record.name);
    if (record.type === 'SRV') return { ...record, name, data: { ...record.data, target: rename(record.data.target) } };
    if (record.type === 'CNAME' || record.type === 'NS' || record.type === 'PTR')
      return { ...record, name, data: rename(record.data) };
    return { ...record, name };
  });
}

/** A negative response, which has an SOA record, keeps its TTL. */
export function withTtl(records: Records, ttl: number): Records {
  return ttl === 0 || records.authorities.length > 0 ? records : mapped(records, (record) => ({ ...record, ttl }));
}

/** Returns the host of the alias with which a response ends. The C library does not ask for its addresses. */
export function unresolvedHostOf({ answers }: Records): string | undefined {
  const last = answers.at(-1);
  return last?.type === 'CNAME' ? last.data : undefined;
}

/** The name of a record in a response is a pointer of this size. */
const pointerBytes = 2;

const nameless = (record: Answer): Buffer => encodeRecord({ ...record, name: '.' }).subarray(1);

function targetOf(record: Answer): string | undefined {
  return record.type === 'SRV' ? record.data.target : record.type === 'NS' ? record.data : undefined;
}

/**
 * Encodes the response to a query, with as many records as the caller accepts.
 * @param isLastWord whether the response must be usable alone, because the caller will not ask again over TCP. It then has
 *   the address of each of its targets, and is marked as truncated only if no answer fits.
 */
export function encodeRecords(records: Records, query: Query, isLastWord: boolean): Buffer {
  const aliases = records.answers.filter(({ type }) => type === 'CNAME').map(nameless);
  const authority = records.authorities[0] && encodeRecord(records.authorities[0]);
  const addresses = new Map(records.additionals.map((record) => [record.name, record]));
  // Targets on one host share the record of its address.
  const encoded = new Map<Answer | undefined, Buffer>();
  const answers: NamelessAnswer[] = [];
  let bytes = query.head.length + (query.opt?.length ?? 0);
  for (const alias of aliases) bytes += pointerBytes + alias.length;
  for (const answer of records.answers.slice(aliases.length)) {
    const [record, address] = [nameless(answer), addresses.get(targetOf(answer) ?? '')];
    if (address && !encoded.has(address)) {
      const additional = nameless(address);
      encoded.set(address, additional);
      bytes += pointerBytes + additional.length;
    }
    bytes += pointerBytes + record.length;
    if (isLastWord && bytes > query.maxBytes && answers.length > 0) break;
    answers.push({ record, additional: encoded.get(address) });
  }
  return encodeResponse(query, { code: records.code, aliases, answers, authority });
}

/**
 * Lets another record come first, as a member does, because many clients use only the first record.
 * @param share a number from 0 to 1 that chooses the first record
 */
export function rotated(records: Records, share: number): Records {
  const { answers } = records;
  const start = answers.filter(({ type }) => type === 'CNAME').length;
  const first = start + Math.floor(share * (answers.length - start));
  return { ...records, answers: [...answers.slice(0, start), ...answers.slice(first), ...answers.slice(start, first)] };
}
