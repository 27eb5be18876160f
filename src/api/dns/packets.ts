import dnsPacket, { type Answer } from 'dns-packet';

/** The wire format of RFC 1035. `dns-packet` does not compress names, without which 1,000 instances fit into no message. */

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

/** Far more than a question with padding and a signature needs. */
export const maxQueryBytes = 4_096;

/** Larger packets can be fragmented. */
const maxUdpBytes = 1_232;
const plainUdpBytes = 512;
const maxTcpBytes = 65_535;

export interface Query {
  /** The header and the question as they were sent: HAProxy compares the name byte for byte. */
  readonly head: Buffer;
  /** In lower case. */
  readonly labels: readonly string[];
  readonly type: string;
  /** Of the response. */
  readonly maxBytes: number;
  /** The record that says that this server has EDNS, if the client has it. */
  readonly opt?: Buffer | undefined;
  /** Of a query that is not served whatever its name. */
  readonly refusal?: ResponseCode | undefined;
}

const optRecords = [0, dnsPacket.DNSSEC_OK].map((flags) =>
  encodeRecord({ type: 'OPT', name: '.', udpPayloadSize: maxUdpBytes, flags } as Answer),
);

/** @returns `null` for what gets no response: two servers could answer each other's responses for ever */
export function readQuery(packet: Buffer, isTcp: boolean): Query | null {
  if (packet.length < headerBytes || (packet.readUInt8(2) & 0x80) !== 0) return null;
  const refused = (refusal: ResponseCode): Query => {
    return { head: packet.subarray(0, headerBytes), labels: [], type: '', maxBytes: plainUdpBytes, refusal };
  };
  if ((packet.readUInt8(2) & 0x78) !== 0) return refused('NOTIMP');
  const name = packet.readUInt16BE(4) === 1 && packet.length <= maxQueryBytes ? labelsIn(packet) : null;
  const decoded = name && decodeOrNull(packet);
  const opts = decoded?.additionals?.filter((record) => record.type === 'OPT') ?? [];
  const [question] = decoded?.questions ?? [];
  if (!name || !question || opts.length > 1) return refused('FORMERR');
  const [opt] = opts;
  const udpBytes = Math.min(maxUdpBytes, Math.max(plainUdpBytes, opt?.udpPayloadSize ?? 0));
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

/** `dns-packet` joins the labels with dots, which a label can contain. A question has nothing before it to point to. */
function labelsIn(packet: Buffer): { readonly labels: string[]; readonly end: number } | null {
  const labels: string[] = [];
  for (let at = headerBytes; at < headerBytes + 255; ) {
    const length = packet[at++] ?? 255;
    if (length === 0) return { labels, end: at };
    if (length > 63) break;
    labels.push(packet.toString('utf8', at, at + length).toLowerCase());
    at += length;
  }
  return null;
}

function decodeOrNull(packet: Buffer): dnsPacket.DecodedPacket | null {
  // Each record takes time, and a query has at most one of EDNS, one signature, and one SOA.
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

/** A nameless record for the name of the question. */
export interface NamelessAnswer {
  readonly record: Buffer;
  /** Of an SRV record: the nameless address of its target. */
  readonly additional?: Buffer | undefined;
}

export interface Response {
  readonly code: ResponseCode;
  readonly answers?: readonly NamelessAnswer[];
  /** The position of the answer that comes first. */
  readonly first?: number;
  readonly authority?: Buffer;
}

const pointerBytes = 2;

/** In an SRV record, before its target: type, class, TTL, length, priority, weight and port. */
const bytesBeforeTarget = 16;

/** A pointer has 14 bits. */
const mostPointedAt = 0x3fff;

/** Sets TC if an answer does not fit. Addresses of targets are added while there is room: a client can ask for the others. */
export function encodeResponse(
  { head, maxBytes, opt }: Query,
  { code, answers = [], first = 0, authority }: Response,
): Buffer {
  const wanted = answers.reduce((sum, { record, additional }) => sum + record.length + (additional?.length ?? 0), 0);
  const fixedBytes = (authority?.length ?? 0) + (opt?.length ?? 0);
  const packet = Buffer.allocUnsafe(
    Math.min(maxBytes, head.length + wanted + 2 * pointerBytes * answers.length + fixedBytes),
  );
  let at = head.copy(packet);
  const add = (nameAt: number, record: Buffer): boolean => {
    if (at + pointerBytes + record.length + fixedBytes > packet.length) return false;
    at = packet.writeUInt16BE(0xc000 | nameAt, at);
    at += record.copy(packet, at);
    return true;
  };
  const targets = new Map<Buffer, number>();
  let count = 0;
  for (; count < answers.length; count++) {
    const { record, additional } = answers[(first + count) % answers.length] as NamelessAnswer;
    const targetAt = at + pointerBytes + bytesBeforeTarget;
    if (!add(headerBytes, record)) break;
    if (additional && targetAt <= mostPointedAt) targets.set(additional, targetAt);
  }
  let additionals = 0;
  for (const [record, nameAt] of targets) if (add(nameAt, record)) additionals++;
  at += authority?.copy(packet, at) ?? 0;
  at += opt?.copy(packet, at) ?? 0;
  // The upper bits of the code are in the record of EDNS.
  if (opt) packet.writeUInt8(responseCodes[code] >> 4, at - opt.length + 5);
  const isAuthoritative = code === 'NOERROR' || code === 'NXDOMAIN';
  const flags =
    (isAuthoritative ? dnsPacket.AUTHORITATIVE_ANSWER : 0) |
    (count < answers.length ? dnsPacket.TRUNCATED_RESPONSE : 0);
  // The opcode, RD and CD are those of the query.
  packet.writeUInt16BE(0x8000 | (head.readUInt16BE(2) & 0x7910) | flags | (responseCodes[code] & 0xf), 2);
  const counts = [head.length > headerBytes ? 1 : 0, count, authority ? 1 : 0, additionals + (opt ? 1 : 0)];
  for (const [position, each] of counts.entries()) packet.writeUInt16BE(each, 4 + 2 * position);
  return packet.subarray(0, at);
}
