/** Refuses the requests that are meant for another service or environment. `shared/model/served-as.ts` has the protocol. */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { refusalHeader, refusalStatus, serviceHeader } from '../../shared/model/served-as.ts';
import { markOf, servedAsKey } from '../../shared/replicated/drains/served-mark.ts';

/** A caller has this time to read the refusal of an upgrade and to close its connection. */
const lingerMs = 5_000;

/** Removes the mark from every form of the request's headers, and returns it. */
export function takeMark(request: IncomingMessage): string | undefined {
  const mark = request.headers[serviceHeader];
  if (mark === undefined) return undefined;
  // Node.js builds these objects from `rawHeaders` at their first use, and expects the original length then.
  delete request.headers[serviceHeader];
  delete request.headersDistinct?.[serviceHeader];
  const raw = request.rawHeaders;
  for (let at = raw.length - 2; at >= 0; at -= 2) if (raw[at]?.toLowerCase() === serviceHeader) raw.splice(at, 2);
  return String(mark);
}

/** @param reply the response, or the socket of an upgrade */
export function refuse(request: IncomingMessage, reply: ServerResponse | Socket, mark: string): void {
  const headers = { 'content-length': '0', ...(markOf({ [servedAsKey]: mark }) && { [refusalHeader]: mark }) };
  if ('writeHead' in reply) refuseRequest(request, reply, headers);
  else refuseUpgrade(reply, headers);
}

function refuseRequest(request: IncomingMessage, response: ServerResponse, headers: Record<string, string>): void {
  response.writeHead(refusalStatus, headers);
  request.resume();
  if (request.httpVersionMajor > 1) {
    response.end();
    return;
  }
  // The end of the response can close the connection. With unread data, that is a reset, which discards the refusal.
  response.flushHeaders();
  request.once('end', () => response.end());
}

function refuseUpgrade(socket: Duplex, headers: Record<string, string>): void {
  const lines = Object.entries({ ...headers, connection: 'close' }).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.on('error', () => {}).resume();
  // For an upgrade with a body, Node.js 26 passes a plain stream, which has no `setTimeout`.
  const timer = setTimeout(() => socket.destroy(), lingerMs).unref();
  socket.once('close', () => clearTimeout(timer));
  socket.end(`HTTP/1.1 ${refusalStatus} Misdirected Request\r\n${lines.join('')}\r\n`);
}
