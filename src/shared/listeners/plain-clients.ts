/** Serves two habits of tools such as curl and nc, which Consul accepts and the HTTP server of Node.js does not. */

import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { interceptEvents, isBetweenBodies, parseFromDataEvents } from './node-internals.ts';

/**
 * A client that has closed its sending side looks like one that has gone. It counts as present for this long after its
 * request. A request that can wait gets less time, because it keeps a lock's queue or a place for watches occupied.
 */
export const presentMs = { usual: 2_000, waiting: 250 };

const canWait = /[?&](?:index|wait|hash)=|^(?:\/v1)?\/(?:watch|mcp)\b/;

const lookMs = 10;

const startOfRequest = /^[A-Z]{3,7} \//;

/** @param event the event with which the server gets a socket that has plain text */
export function servePlainClients(server: Server, event: 'connection' | 'secureConnection' = 'connection'): void {
  const awaited = new WeakMap<Socket, { readonly untilMs: number }>();
  server.prependListener('request', ({ socket, url = '' }, response) => {
    const untilMs = performance.now() + presentMs[canWait.test(url) ? 'waiting' : 'usual'];
    // A pipelined request waits for the one before it.
    const latest = { untilMs: Math.min(untilMs, awaited.get(socket)?.untilMs ?? untilMs) };
    awaited.set(socket, latest);
    response.once('finish', () => awaited.get(socket) === latest && awaited.delete(socket));
  });
  server.on(event, (socket: Socket) => {
    delayEnd(socket, () => awaited.get(socket)?.untilMs ?? 0);
    encodeTargets(socket);
  });
}

/**
 * Hides the end of a socket's input while input is unread or a response is due, because a client that closes its sending
 * side still waits for its response (RFC 9112, 9.6).
 * @param dueUntilMs returns until when the client counts as waiting, or 0 if no response is due
 */
export function delayEnd(socket: Socket, dueUntilMs: () => number): void {
  const push = socket.push.bind(socket);
  let untilMs: number | undefined;
  const endAgain = () => {
    if (socket.destroyed) return;
    socket.push(null);
    socket.read(0);
  };
  socket.push = (chunk, encoding) => {
    if (chunk !== null) return push(chunk, encoding);
    const nowMs = performance.now();
    untilMs ??= nowMs + presentMs.usual;
    if (nowMs >= untilMs || (socket.readableLength === 0 && nowMs >= dueUntilMs())) return push(null);
    setTimeout(endAgain, lookMs).unref();
    return false;
  };
}

/**
 * Percent-encodes the bytes outside ASCII in a request line, which curl sends as they are. This cannot move the end of a
 * request, because it changes no byte of a body, and adds no white space.
 */
function encodeTargets(socket: Socket): void {
  let isInLine = false;
  interceptEvents(socket, (emit) => (event, ...values) => {
    if (event !== 'data') return emit(event, ...values);
    const [bytes] = values as [Buffer];
    if (!isBetweenBodies(socket) || !(isInLine || startOfRequest.test(bytes.toString('latin1', 0, 9))))
      return emit(event, bytes);
    const end = bytes.indexOf('\n');
    isInLine = end < 0;
    const line = bytes.toString('latin1', 0, isInLine ? bytes.length : end);
    const encoded = line.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`);
    return emit(event, encoded === line ? bytes : Buffer.concat([Buffer.from(encoded), bytes.subarray(line.length)]));
  });
  parseFromDataEvents(socket);
}
