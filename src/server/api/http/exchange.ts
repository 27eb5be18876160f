import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { Call } from '../call.ts';
import type { Arrival } from '../call-authorization.ts';
import type { Pipeline } from '../pipeline.ts';
import { requestIdHeader } from '../request-id.ts';
import type { RestReply } from './route.ts';

/** Nginx's status for a client that disconnected before the response. */
export const clientWentAway = 499;

export class HttpArrival implements Arrival {
  readonly socket: Socket;
  readonly client: string;
  readonly requestId: string;
  readonly arrivedMs: number;
  readonly headBytes: number;
  readonly #headers: IncomingHttpHeaders;

  constructor(
    { socket, client }: Pick<Arrival, 'socket' | 'client'>,
    headers: IncomingHttpHeaders,
    requestId: string,
    arrivedMs: number,
    headBytes: number,
  ) {
    this.socket = socket;
    this.client = client;
    this.#headers = headers;
    this.requestId = requestId;
    this.arrivedMs = arrivedMs;
    this.headBytes = headBytes;
  }

  header(name: string): string | undefined {
    const consulToken = name === 'authorization' && this.#headers['x-consul-token'];
    return consulToken ? `Bearer ${consulToken}` : this.#headers[name]?.toString();
  }

  headerNames(): readonly string[] {
    return Object.keys(this.#headers);
  }
}

/**
 * Creates the `Call` for a request, and sets the response headers for the request id, the revision and the leader. A
 * read later overwrites the last two with the values of its result.
 */
export function openCall(pipeline: Pipeline, arrival: Arrival, reply: RestReply): Call {
  const position = pipeline.services.registry.position?.();
  reply.header(requestIdHeader, arrival.requestId).header('x-manifest-index', position?.revision ?? 0);
  if (position?.leader) reply.header('x-manifest-leader', position.leader);
  return new Call(pipeline, arrival);
}
