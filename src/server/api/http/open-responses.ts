import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { memoize } from '../../../shared/base/memoize.ts';
import { asSparse } from '../../../shared/base/sparse-objects.ts';
import { closeConnectionAfter, skipFurtherRequests } from '../../../shared/listeners/node-internals.ts';
import type { HeldMemory } from '../admission/held-memory.ts';
import { memoryOfHead } from './requests.ts';

interface Connection {
  readonly open: Set<ServerResponse>;
  /** The latest request, if its response was sent before it had arrived completely. */
  answered: IncomingMessage | null;
}

/**
 * A client that pipelines more requests gets this many responses, and then its connection is closed. Node reads 64 KiB at
 * once: with thousands of requests in them, one connection could block the event loop.
 */
const maxPipelined = 10;

/** The estimated memory of a request that waits for earlier responses, without its headers. */
const bytesPerRequest = 4 * 1024;

const behindWrites = new WeakSet<ServerResponse>();

/**
 * Whether a pipelined request arrived while a write on its connection was in progress. Such a request must wait until
 * the write has finished (RFC 9112, 9.3.2).
 */
export function isBehindWrite(response: ServerResponse): boolean {
  return behindWrites.has(response);
}

function isOfWrite({ req }: ServerResponse): boolean {
  return req.method !== 'GET' && req.method !== 'HEAD';
}

/** Tracks the unsent responses of each connection. A client that pipelines its requests can have several. */
export class OpenResponses {
  readonly #memory: HeldMemory;
  readonly #connectionOf = memoize(
    new WeakMap<Socket, Connection>(),
    (): Connection => ({ open: new Set(), answered: null }),
  );

  /** @param memory counts the pipelined requests that wait for earlier responses */
  constructor(memory: HeldMemory) {
    this.#memory = memory;
  }

  watch(server: Server): void {
    // This listener runs before the request is handled, because it may have to mark the response as the connection's
    // last.
    server.prependListener('request', (request, response) => {
      request.headers = asSparse(request.headers);
      const connection = this.#connectionOf(request.socket);
      if (!response.socket && [...connection.open].some(isOfWrite)) behindWrites.add(response);
      connection.open.add(response);
      if (connection.open.size === maxPipelined) {
        closeConnectionAfter(response);
        skipFurtherRequests(request.socket);
      }
      if (!response.socket) this.#countWaiting(request, response);
      response.on('close', () => {
        connection.open.delete(response);
        // An idle connection must not keep the headers of its last request.
        connection.answered = request.complete ? null : request;
      });
    });
  }

  /** Counts the memory of a pipelined request while it waits. Behind a watch, it waits as long as the watch is open. */
  #countWaiting(request: IncomingMessage, response: ServerResponse): void {
    const waiting = this.#memory.of(request.socket);
    waiting.set(bytesPerRequest + memoryOfHead(request));
    const release = () => waiting.set(0);
    response.once('socket', release).once('close', release);
  }

  /**
   * Waits until the responses to all complete requests of a socket have been sent.
   * @param ready is called with whether another response may be sent, which is false if the incomplete request already
   * has a response
   */
  whenWhole(socket: Socket, ready: (isFree: boolean) => void): void {
    const { open: answers, answered } = this.#connectionOf(socket);
    const open = [...answers];
    const waitedFor = open.find(({ req }) => req.complete);
    if (waitedFor) {
      waitedFor.once('close', () => this.whenWhole(socket, ready));
      return;
    }
    const wasAnswered = open.some(({ headersSent }) => headersSent) || answered?.complete === false;
    ready(!wasAnswered);
  }
}
