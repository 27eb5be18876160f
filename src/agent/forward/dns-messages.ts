/** Reads and frames DNS messages without decoding their records. */

import dnsPacket from 'dns-packet';
import type { Query } from '../../shared/listeners/dns-packets.ts';

export const headerBytes = 12;

export const responseCodeOf = (response: Buffer): number => (response[3] ?? 0) & 0xf;

export const answerCountOf = (response: Buffer): number => response.readUInt16BE(6);

export const hasAnswers = (response: Buffer): boolean => answerCountOf(response) > 0;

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

/** Changes the name of a query's question. @throws if the query is malformed */
export function withName(query: Buffer, rename: (name: string) => string): Buffer {
  const packet = dnsPacket.decode(query);
  for (const question of packet.questions ?? []) question.name = rename(question.name);
  return dnsPacket.encode(packet);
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
