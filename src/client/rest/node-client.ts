/**
 * Sends requests with `node:http`. Unlike the `fetch` of Node.js, that module can trust a given CA, and it starts at once.
 * The errors, the time limits and the compression are those of `fetch`.
 */

import type { Agent, ClientRequest, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { isLoopbackUrl } from '../../shared/base/loopback.ts';
import { clientTlsOptions } from '../../shared/base/trust.ts';
import { memberLookup } from '../calls/member-lookups.ts';
import type { HttpRequest, HttpResponse } from './http-client.ts';

export interface NodeResponse extends HttpResponse {
  readonly headers: HttpResponse['headers'] & { readonly all: IncomingMessage['headers'] };
  readonly body: AsyncIterable<Uint8Array> | null;
}

/** Members close an idle connection after 65 s, so the client closes it a little earlier. */
const idleMs = 60_000;
const connectMs = 10_000;
/** A body that has begun counts as broken after it has been silent for this long. */
const silenceMs = 300_000;

const agents: { http?: Agent; https?: Agent } = {};

/**
 * @param ca replaces the usual CAs
 * @param ownAgent replaces the agent that all requests share
 */
export function sendWithNode(url: string, request: HttpRequest, ca?: string, ownAgent?: Agent): Promise<NodeResponse> {
  const { method, body, signal } = request;
  const scheme = /^https:/i.test(url) ? 'https' : 'http';
  const http = scheme === 'https' ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http');
  agents[scheme] ??= new http.Agent({ keepAlive: true, timeout: idleMs });
  const agent = ownAgent ?? agents[scheme];
  const headers = {
    'user-agent': 'node',
    // Within one machine, compression costs more time than it saves.
    ...(!isLoopbackUrl(url) && { 'accept-encoding': 'gzip' }),
    // Node.js would send the body of a DELETE without its length.
    ...(body !== undefined && { 'content-length': Buffer.byteLength(body) }),
    ...request.headers,
  };
  return new Promise((resolve, reject) => {
    const sent = http.request(url, {
      method,
      headers,
      signal,
      agent,
      lookup: memberLookup,
      ...(ca && clientTlsOptions(ca)),
    });
    sent.once('socket', (socket) => limitConnecting(sent, socket, scheme === 'https' ? 'secureConnect' : 'connect'));
    sent.once('response', (message) => resolve(responseOf(message, signal)));
    sent.on('error', (cause) => reject(signal.aborted ? signal.reason : new TypeError('fetch failed', { cause })));
    sent.end(body);
  });
}

function limitConnecting(sent: ClientRequest, socket: Socket, connected: 'connect' | 'secureConnect'): void {
  // A connection through a proxy is complete before the request gets it.
  if (sent.reusedSocket || !socket.connecting) return;
  const timer = setTimeout(() => sent.destroy(timeoutError('UND_ERR_CONNECT_TIMEOUT')), connectMs).unref();
  for (const event of [connected, 'close']) socket.once(event, () => clearTimeout(timer));
}

const timeoutError = (code: string): Error => Object.assign(new Error('The time is up.'), { code });

/** @param signal the signal of the request, whose reason ends the body */
export function responseOf(message: IncomingMessage, signal: AbortSignal): NodeResponse {
  const { statusCode: status = 500, headers: all } = message;
  const hasBody = ![204, 205, 304].includes(status);
  if (!hasBody) message.resume();
  const headers = { all, get: (name: string) => all[name.toLowerCase()]?.toString() ?? null };
  return { status, headers, body: hasBody ? bodyOf(message, signal) : null };
}

async function* bodyOf(message: IncomingMessage, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
  if (!message.complete) message.setTimeout(silenceMs, () => message.destroy(timeoutError('UND_ERR_BODY_TIMEOUT')));
  try {
    yield* message.headers['content-encoding'] === 'gzip' ? decompressed(message) : message;
  } catch (cause) {
    throw signal.aborted ? signal.reason : new TypeError('terminated', { cause });
  }
}

function decompressed(message: IncomingMessage): AsyncIterable<Uint8Array> {
  const { createGunzip, constants } = process.getBuiltinModule('node:zlib');
  // This setting accepts an empty body. HTTP itself detects a body that is cut off.
  const gunzip = createGunzip({ finishFlush: constants.Z_SYNC_FLUSH });
  // The reader of the stream gets the error.
  return process.getBuiltinModule('node:stream').pipeline(message, gunzip, () => {});
}
