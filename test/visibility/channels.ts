/** Sends single requests in each protocol, and returns everything that comes back as plain data. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { ClientHttp2Session } from 'node:http2';
import { type Dispatcher, request } from 'undici';
import { withPrefix } from '../../src/server/api/grpc/protocol/message-reader.ts';
import type { methods } from '../server/api/all-operations.ts';
import { decode } from '../server/api/dns/dns-member.ts';
import { requestBeside } from '../server/api/grpc/grpc-calls.ts';

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
}

export interface Answer {
  /** The status of HTTP. The codes of other protocols are translated if a test depends on them. */
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  // biome-ignore lint/suspicious/noExplicitAny: the answers have many shapes
  readonly body: any;
}

/** A member, or a gateway or a host agent in front of it. */
export interface Entrance {
  readonly url: string;
  readonly dispatcher: Dispatcher;
  readonly grpc?: ClientHttp2Session;
  readonly xds?: ClientHttp2Session;
  /** The host agent asks the member with the viewer's token. The member's own port knows no tokens. */
  readonly dnsPort?: number | undefined;
}

/** An empty token stands for a caller without a token. */
export const bearer = (token: string): Record<string, string> => (token ? { authorization: `Bearer ${token}` } : {});

export function openHttp({ url, dispatcher }: Entrance, token: string, { method, path, body }: HttpRequest) {
  const ofBody = body !== undefined && { 'content-type': 'application/json' };
  const headers = {
    'user-agent': 'test',
    ...bearer(token),
    ...ofBody,
    ...(path === '/mcp' && { accept: 'application/json, text/event-stream' }),
  };
  return request(url + path, { dispatcher, method, headers, body: JSON.stringify(body) ?? null });
}

export async function sendHttp(entrance: Entrance, token: string, sent: HttpRequest): Promise<Answer> {
  const { statusCode: status, headers, body } = await openHttp(entrance, token, sent);
  const [bytes, type] = [Buffer.from(await body.arrayBuffer()), String(headers['content-type'])];
  if (type.includes('dns-message')) return { status, headers, body: recordsIn(bytes) };
  const text = bytes.toString();
  if (type.includes('event-stream'))
    return { status, headers, body: JSON.parse(/^data: (.*)$/m.exec(text)?.[1] ?? '') };
  return { status, headers, body: type.includes('json') && text ? JSON.parse(text) : text };
}

export async function sendDns(port: number, query: Buffer): Promise<Answer> {
  const socket = createSocket('udp4');
  socket.send(query, port, '127.0.0.1');
  const [packet] = await once(socket, 'message').finally(() => socket.close());
  return { status: 200, headers: {}, body: recordsIn(packet) };
}

/** The records are sorted, because a member shuffles them. */
function recordsIn(packet: Buffer): object {
  const { rcode, answers = [], additionals = [] } = decode(packet);
  const texts = [...answers, ...additionals].map((record) => JSON.stringify(record));
  return { rcode, records: texts.map((text) => text.replace(/"type":"Buffer","data":(\[.*?\])/g, asText)).sort() };
}

const asText = (_: string, bytes: string) => `"text":${JSON.stringify(Buffer.from(JSON.parse(bytes)).toString())}`;

export type GrpcMethod = (typeof methods)[number];

const statusOfCode: Readonly<Record<string, number>> = { 0: 200, 3: 400, 5: 404, 7: 403, 13: 500, 16: 401 };

/** @returns the messages, and a function that returns the answer without a body after the last message */
export function openGrpc(session: ClientHttp2Session, token: string, method: GrpcMethod, message: object) {
  const stream = requestBeside(session, method.path.slice(1), bearer(token));
  const headers: Record<string, unknown> = {};
  for (const event of ['response', 'trailers']) stream.on(event, (more) => Object.assign(headers, more));
  stream.end(withPrefix(method.requestSerialize(message)));
  async function* messages() {
    let unread = Buffer.alloc(0);
    for await (const chunk of stream) {
      unread = Buffer.concat([unread, chunk]);
      while (unread.length >= 5 && unread.length >= 5 + unread.readUInt32BE(1)) {
        const end = 5 + unread.readUInt32BE(1);
        yield method.responseDeserialize(unread.subarray(5, end));
        unread = unread.subarray(end);
      }
    }
  }
  const ending = () => {
    const texts = Object.entries(headers).map(([name, value]) => [
      name,
      name.endsWith('-bin')
        ? Buffer.from(String(value), 'base64').toString('latin1')
        : decodeURIComponent(String(value)),
    ]);
    return { status: statusOfCode[String(headers['grpc-status'])] ?? 409, headers: Object.fromEntries(texts) };
  };
  return { messages: messages(), ending };
}

/** Returns after the first message of a stream. */
export async function sendGrpc(...call: Parameters<typeof openGrpc>): Promise<Answer> {
  const { messages, ending } = openGrpc(...call);
  let body: unknown;
  for await (body of messages) if (call[2].responseStream) return { status: 200, headers: {}, body };
  return { ...ending(), body };
}
