import dnsPacket, { type Answer } from 'dns-packet';

/** The wire format of RFC 1035. This file compresses names itself: `dns-packet` does not, so 1,000 instances would not fit. */

export const responseCodes = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
} as const;

export type ResponseCode = keyof typeof responseCodes;

const headerBytes = 12;
const pointerBytes = 2;

/** The type, class, TTL and length of a record come between its name and its data. */
const bytesBeforeData = 10;

/** The data of an SRV record has the priority, the weight and the port before the target. */
const srvBytesBeforeTarget = 6;

const srvType = 33;
const optType = 41;

/** This is far more than a question with padding and a signature needs. */
export const maxQueryBytes = 4_096;

/** A larger UDP packet can be fragmented, and firewalls often drop fragments. */
const maxUdpBytes = 1_232;
const plainUdpBytes = 512;
const maxTcpBytes = 65_535;

export interface Query {
  /** The header and the question as they were sent: HAProxy compares the name byte for byte. */
  readonly head: Buffer;
  /** The labels of the question's name, in lower case. */
  readonly labels: readonly string[];
  readonly type: string;
  /** The size limit of the response. */
  readonly maxBytes: number;
  /** The OPT record for the response. It is present if the query has one, which means that the client knows EDNS. */
  readonly opt?: Buffer | undefined;
  /** The error code, if the query is rejected before its name is looked at. */
  readonly refusal?: ResponseCode | undefined;
}

const optRecords = [0, dnsPacket.DNSSEC_OK].map((flags) =>
  encodeRecord({ type: 'OPT', name: '.', udpPayloadSize: maxUdpBytes, flags } as Answer),
);

/**
 * @param udpLimit limits the size that a client can ask for
 * @returns `null` if the packet gets no response. Otherwise two servers could answer each other's responses for ever
 */
export function readQuery(packet: Buffer, isTcp: boolean, udpLimit = maxUdpBytes): Query | null {
  if (packet.length < headerBytes || (packet.readUInt8(2) & 0x80) !== 0) return null;
  const refused = (refusal: ResponseCode): Query => {
    const head = packet.subarray(0, headerBytes);
    return { head, labels: [], type: '', maxBytes: plainUdpBytes, opt: optForRefusal(packet), refusal };
  };
  if ((packet.readUInt8(2) & 0x78) !== 0) return refused('NOTIMP');
  const name = packet.readUInt16BE(4) === 1 && packet.length <= maxQueryBytes ? labelsIn(packet) : null;
  const decoded = name && decodeOrNull(packet);
  const opts = decoded?.additionals?.filter((record) => record.type === 'OPT') ?? [];
  const [question] = decoded?.questions ?? [];
  if (!name || !question || opts.length > 1) return refused('FORMERR');
  const [opt] = opts;
  const udpBytes = Math.min(udpLimit, Math.max(plainUdpBytes, opt?.udpPayloadSize ?? 0));
  const isServed = ['IN', 'ANY'].includes(question.class ?? '') && !['AXFR', 'IXFR'].includes(question.type);
  return {
    head: packet.subarray(0, name.end + 4),
    labels: name.labels,
    type: question.type,
    maxBytes: isTcp ? maxTcpBytes : udpBytes,
    opt: opt && optRecords[opt.flag_do ? 1 : 0],
    refusal: opt?.ednsVersion ? 'BADVERS' : isServed ? undefined : 'REFUSED',
  };
}

/**
 * A query with an OPT record gets one back, even with an error (RFC 6891, 6.1.1). Otherwise the client would conclude that
 * this server lacks EDNS. The packet may be malformed, so this function only skips from record to record.
 */
function optForRefusal(packet: Buffer): Buffer | undefined {
  const questions = packet.readUInt16BE(4);
  const entries = questions + packet.readUInt16BE(6) + packet.readUInt16BE(8) + packet.readUInt16BE(10);
  for (let [entry, at] = [0, headerBytes]; entry < entries; entry++) {
    // A name ends with the empty label, or with a pointer.
    for (let length = packet[at]; length && length < 0xc0; length = packet[at]) at += 1 + length;
    at += packet[at] === 0 ? 1 : pointerBytes;
    if (at + bytesBeforeData > packet.length) break;
    if (entry < questions) at += 4;
    else if (packet.readUInt16BE(at) === optType) return optRecords[packet.readUInt8(at + 6) >> 7];
    else at += bytesBeforeData + packet.readUInt16BE(at + 8);
  }
  return undefined;
}

/**
 * Reads the name of the question. `dns-packet` would join the labels with dots, although a label can contain a dot.
 * A pointer is an error here, because no name comes before the question.
 */
function labelsIn(packet: Buffer): { readonly labels: string[]; readonly end: number } | null {
  const labels: string[] = [];
  for (let at = headerBytes; at < headerBytes + 255;) {
    const length = packet[at++] ?? 255;
    if (length === 0) return { labels, end: at };
    if (length > 63) break;
    labels.push(packet.toString('utf8', at, at + length).toLowerCase());
    at += length;
  }
  return null;
}

function decodeOrNull(packet: Buffer): dnsPacket.DecodedPacket | null {
  // Decoding takes time for each record. A valid query has at most three: OPT, a signature and SOA.
  if (packet.readUInt16BE(6) + packet.readUInt16BE(8) + packet.readUInt16BE(10) > 3) return null;
  try {
    return dnsPacket.decode(packet);
  } catch {
    return null;
  }
}

export function encodeRecord(record: Answer): Buffer {
  return dnsPacket.encode({ answers: [record] }).subarray(headerBytes);
}

/** A record without its name, which `encodeResponse` adds as a pointer. */
export function encodeNameless(record: Omit<Answer, 'name'> & { readonly data: unknown }): Buffer {
  return encodeRecord({ ...record, name: '.', ttl: 0 } as Answer).subarray(1);
}

/** A record of the answer section, encoded without its name. */
export interface NamelessAnswer {
  readonly record: Buffer;
  /** The address record of the target of an SRV or NS record, even without its name. */
  readonly additional?: Buffer | undefined;
}

export interface Response {
  readonly code: ResponseCode;
  /** The CNAME records that lead from the name of the question to the name of the answers, each without its name. */
  readonly aliases?: readonly Buffer[];
  readonly answers?: readonly NamelessAnswer[];
  /** The position of the answer that comes first. */
  readonly first?: number;
  /** The SOA record, which only a negative response has. */
  readonly authority?: Buffer | undefined;
}

/** A pointer has 14 bits, so it cannot reach a name beyond this offset. */
const maxPointedAt = 0x3fff;

/** Marks the response as truncated if an answer does not fit. Addresses of targets are optional: a client can ask for missing ones. */
export function encodeResponse({ head, maxBytes, opt }: Query, response: Response): Buffer {
  const { code, aliases = [], answers = [], authority } = response;
  const wanted = answers.reduce((sum, { record, additional }) => sum + record.length + (additional?.length ?? 0), 0);
  const aliasBytes = aliases.reduce((sum, { length }) => sum + pointerBytes + length, 0);
  const fixedBytes = (authority?.length ?? 0) + (opt?.length ?? 0);
  const packet = Buffer.allocUnsafe(
    Math.min(maxBytes, head.length + aliasBytes + wanted + 2 * pointerBytes * answers.length + fixedBytes),
  );
  const { count, additionals, end } = writeRecords(packet, head.copy(packet), packet.length - fixedBytes, response);
  let at = end;
  at += authority?.copy(packet, at) ?? 0;
  at += opt?.copy(packet, at) ?? 0;
  // The upper bits of the code are in the OPT record.
  if (opt) packet.writeUInt8(responseCodes[code] >> 4, at - opt.length + 5);
  packet.writeUInt16BE(encodeFlags(head, code, count < aliases.length + answers.length), 2);
  const counts = [head.length > headerBytes ? 1 : 0, count, authority ? 1 : 0, additionals + (opt ? 1 : 0)];
  for (const [position, each] of counts.entries()) packet.writeUInt16BE(each, 4 + 2 * position);
  return packet.subarray(0, at);
}

/**
 * Writes the aliases, the answers and the addresses of their targets, as far as they fit between `start` and `limit`.
 * @returns the numbers of records in the answer section and in the additional section, and the offset after them
 */
function writeRecords(
  packet: Buffer,
  start: number,
  limit: number,
  { aliases = [], answers = [], first = 0 }: Response,
): { readonly count: number; readonly additionals: number; readonly end: number } {
  let at = start;
  const add = (nameAt: number, record: Buffer): boolean => {
    if (at + pointerBytes + record.length > limit) return false;
    at = packet.writeUInt16BE(0xc000 | nameAt, at);
    at += record.copy(packet, at);
    return true;
  };
  const targets = new Map<Buffer, number>();
  const total = aliases.length + answers.length;
  let count = 0;
  // The target of each alias is the name of the records after it.
  let ownerAt = headerBytes;
  for (const record of aliases) {
    const targetAt = at + pointerBytes + bytesBeforeData;
    if (!add(ownerAt, record)) break;
    ownerAt = targetAt;
    count++;
  }
  for (; count >= aliases.length && count < total; count++) {
    const { record, additional } = answers[(first + count) % answers.length] as NamelessAnswer;
    const targetAt = at + pointerBytes + bytesBeforeData + (record[1] === srvType ? srvBytesBeforeTarget : 0);
    if (!add(ownerAt, record)) break;
    if (additional && targetAt <= maxPointedAt) targets.set(additional, targetAt);
  }
  let additionals = 0;
  for (const [record, nameAt] of targets) if (add(nameAt, record)) additionals++;
  return { count, additionals, end: at };
}

function encodeFlags(head: Buffer, code: ResponseCode, isTruncated: boolean): number {
  const isAuthoritative = code === 'NOERROR' || code === 'NXDOMAIN';
  const flags =
    (isAuthoritative ? dnsPacket.AUTHORITATIVE_ANSWER : 0) | (isTruncated ? dnsPacket.TRUNCATED_RESPONSE : 0);
  // The opcode, RD and CD are copied from the query.
  return 0x8000 | (head.readUInt16BE(2) & 0x7910) | flags | (responseCodes[code] & 0xf);
}
