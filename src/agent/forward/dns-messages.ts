/**
 * The agent asks the members every DNS question in one form, and remembers one complete response for it. These functions
 * fit that response to each caller's query.
 */

import dnsPacket from 'dns-packet';
import type { Query } from '../../shared/listeners/dns-packets.ts';

export const headerBytes = 12;

/** The type, class, TTL and length of a record come between its name and its data. */
const bytesBeforeData = 10;

export const responseCodeOf = (response: Buffer): number => (response[3] ?? 0) & 0xf;

export const hasAnswers = (response: Buffer): boolean => response.readUInt16BE(6) > 0;

export const isResponse = (packet: Buffer): boolean => packet.length >= headerBytes && (packet[2] ?? 0) >= 0x80;

/** Returns the query with the id 0, without flags and options, and with its name in lower case. */
export function plainQueryOf({ head }: Query): Buffer {
  const plain = Buffer.from(head).fill(0, 0, headerBytes);
  plain.writeUInt16BE(1, 4);
  for (let at = headerBytes; at < plain.length - 4; at++) {
    const byte = plain[at] ?? 0;
    // The length of a label is at most 63, so it is never taken for a capital letter.
    if (byte >= 0x41 && byte <= 0x5a) plain[at] = byte + 0x20;
  }
  return plain;
}

/** Replaces the domain at the end of all names in a message. @throws if the message is malformed */
export function withDomain(message: Buffer, from: string, to: string): Buffer {
  const rename = (name: string) => (`.${name}`.endsWith(`.${from}`) ? name.slice(0, -from.length) + to : name);
  const packet = dnsPacket.decode(message);
  const { questions = [], answers = [], authorities = [], additionals = [] } = packet;
  for (const question of questions) question.name = rename(question.name);
  for (const record of [...answers, ...authorities, ...additionals]) {
    record.name = rename(record.name);
    if (record.type === 'CNAME' || record.type === 'NS' || record.type === 'PTR') record.data = rename(record.data);
    if (record.type === 'SRV') record.data.target = rename(record.data.target);
  }
  return dnsPacket.encode(packet);
}

/** A name ends with the empty label, or with a pointer. */
function nameEnd(message: Buffer, start: number): number {
  let at = start;
  for (let length = message[at]; length && length < 0xc0; length = message[at]) at += 1 + length;
  return at + (message[at] === 0 ? 1 : 2);
}

const questionEnd = (message: Buffer): number => nameEnd(message, headerBytes) + 4;

/** Sets the TTL of all records in a copy of a member's response. A negative response, which has an SOA record, keeps its TTL. */
export function withTtl(response: Buffer, seconds: number): Buffer {
  if (seconds === 0 || response.readUInt16BE(8) > 0) return response;
  const [copy, first] = [Buffer.from(response), questionEnd(response)];
  for (const start of [first, ...recordEnds(response, first)].slice(0, -1))
    copy.writeUInt32BE(seconds, nameEnd(response, start) + 4);
  return copy;
}

/** Returns where each record of a response ends. */
function recordEnds(response: Buffer, start: number): number[] {
  const count = response.readUInt16BE(6) + response.readUInt16BE(8) + response.readUInt16BE(10);
  const ends: number[] = [];
  for (let at = start; ends.length < count; ends.push(at)) {
    at = nameEnd(response, at);
    at += bytesBeforeData + response.readUInt16BE(at + bytesBeforeData - 2);
  }
  return ends;
}

/**
 * Lets another address come first, as a member does, because many clients use only the first record.
 * @param share a number from 0 to 1 that chooses the first record
 */
export function rotated(response: Buffer, type: string, share: number): Buffer {
  const headBytes = questionEnd(response);
  const ends = recordEnds(response, headBytes);
  const starts = [headBytes, ...ends.slice(0, -1)];
  // Records can move only if nothing points into them, which holds for addresses that belong to the question's name.
  const isMovable = (at: number) => response.readUInt16BE(at) === 0xc000 + headerBytes;
  if (!['A', 'AAAA'].includes(type) || ends.length < 2 || !starts.every(isMovable)) return response;
  const first = starts[Math.floor(share * starts.length)];
  const parts = [response.subarray(0, headBytes), response.subarray(first), response.subarray(headBytes, first)];
  return Buffer.concat(parts);
}

/**
 * Gives a complete response the id and the spelling of the query, and cuts it to the size that the caller accepts. Names
 * point only backwards, so records can be dropped from the end.
 * @throws RangeError if the response is malformed
 */
export function fitted(response: Buffer, { head, maxBytes, opt = Buffer.alloc(0) }: Query): Buffer {
  const ends = recordEnds(response, head.length).filter((end) => end + opt.length <= maxBytes);
  const packet = Buffer.concat([head, response.subarray(head.length, ends.at(-1) ?? head.length), opt]);
  const answers = Math.min(ends.length, response.readUInt16BE(6));
  const authorities = Math.min(ends.length - answers, response.readUInt16BE(8));
  const truncation = answers < response.readUInt16BE(6) ? dnsPacket.TRUNCATED_RESPONSE : 0;
  // RD and CD are copied from the query.
  packet.writeUInt16BE(response.readUInt16BE(2) | (head.readUInt16BE(2) & 0x0110) | truncation, 2);
  const counts = [1, answers, authorities, ends.length - answers - authorities + Math.sign(opt.length)];
  for (const [position, count] of counts.entries()) packet.writeUInt16BE(count, 4 + 2 * position);
  return packet;
}

/** A message over TCP begins with its length. */
export function framed(message: Buffer): Buffer {
  return Buffer.concat([Buffer.of(message.length >> 8, message.length & 0xff), message]);
}

/** Yields the messages of a TCP connection, and ends at a message of more than `maxBytes`. */
export async function* messagesIn(socket: AsyncIterable<Buffer>, maxBytes: number): AsyncGenerator<Buffer> {
  let unread: Buffer = Buffer.alloc(0);
  for await (const bytes of socket) {
    unread = Buffer.concat([unread, bytes]);
    while (unread.length >= 2) {
      const end = 2 + unread.readUInt16BE();
      if (end > 2 + maxBytes) return;
      if (unread.length < end) break;
      yield unread.subarray(2, end);
      unread = unread.subarray(end);
    }
  }
}
