/** The parser accepts long heads only for the filters of Consul's API. This file keeps other requests from using that room. */

import type { IncomingMessage, RequestListener, Server } from 'node:http';
import {
  headTooLongMessage,
  isHeadTooLong,
  maxHeadBytes,
  maxPlainHeadBytes,
} from '../../../shared/listeners/request-head.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Held } from '../admission/held-memory.ts';
import { errorBody } from '../error-table.ts';
import { requestIdFrom } from '../request-id.ts';
import { memoryOfHeaders } from './requests.ts';

/** Responds with 431 before the framework parses the URL. */
export function refuseLongHeads(server: Server): void {
  const [handle] = server.listeners('request') as [RequestListener];
  server.off('request', handle);
  server.on('request', (request, response) => {
    if (!isHeadTooLong(request)) return handle(request, response);
    const requestId = requestIdFrom(undefined);
    const body = JSON.stringify(errorBody(new RegistryError('payload_too_large', headTooLongMessage), requestId));
    response.writeHead(431, {
      'content-type': 'application/json; charset=utf-8',
      'content-length': Buffer.byteLength(body),
      'x-request-id': requestId,
      'x-manifest-index': 0,
      connection: 'close',
    });
    response.end(body);
  });
}

/**
 * Counts the memory of a long URL that is still arriving on one connection. The limit of connections leaves room only for
 * a head of the usual size. Node does not say how much its parser holds, so the count is what the connection has received
 * beyond its latest request.
 */
export class IncompleteHead {
  readonly #held: Held;
  /** This is negative while a body of a known length is arriving. */
  #bytes = 0;
  #packetBytes = 0;
  #arriving: IncomingMessage | null = null;

  constructor(held: Held) {
    this.#held = held;
    // Node has its own timeout for an incomplete head.
    held.isStream = true;
  }

  beginPacket(bytes: number): void {
    this.#packetBytes = bytes;
    this.#bytes += bytes;
  }

  /** Call this when the parser has found the end of a head in the current packet. */
  beginRequest(request: IncomingMessage): void {
    const afterHead =
      this.#bytes > maxPlainHeadBytes ? this.#bytes - memoryOfHeaders(request) - (request.url ?? '').length : 0;
    const bodyBytes = Number(request.headers['content-length'] ?? 0);
    this.#bytes = Math.max(0, Math.min(afterHead, this.#packetBytes)) - bodyBytes;
    this.#arriving = request;
  }

  endPacket(): void {
    if (this.#arriving?.complete === false) this.#bytes = Math.min(this.#bytes, 0);
    else {
      this.#arriving = null;
      this.#bytes = Math.max(this.#bytes, 0);
    }
    this.#held.set(this.#bytes > maxPlainHeadBytes ? Math.min(this.#bytes, maxHeadBytes) : 0);
  }

  close(): void {
    this.#held.set(0);
  }
}
