import type { ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { RegistryError } from '../../model/errors.ts';
import { parseConsistency, parseWatchQuery } from '../../model/queries/queries.ts';
import type { WatchEvent } from '../../model/records.ts';
import type { WatchQuery } from '../../model/service.ts';
import { clientOf } from '../admission/client-address.ts';
import { type Held, type HeldMemory, heldMemory } from '../admission/held-memory.ts';
import type { ApiOptions } from '../api-options.ts';
import type { Closing } from '../closing.ts';
import { asRegistryError, errorBody } from '../error-table.ts';
import { aheadText, closedText, commentText, eventText, retryText } from '../http/event-text.ts';
import { callOptions, endSignal, queryOf } from '../http/requests.ts';
import type { Route } from '../http/route.ts';
import { turnToSearch } from '../request-turns.ts';
import { stopping, stuckMs, tooSlow } from '../stopping.ts';
import { watch } from './contract/read-operations.ts';

const commentEveryMs = 15_000;

/** Unsent text of a connection from which the watch waits for the client. */
const maxBufferedBytes = 256 * 1024;

/** `GET /watch`: changes as Server-Sent Events. @param closing ends every watch, because this process stops */
export function watchRoute(
  { registry, passTokenOn, logger, heldMemory: memory = heldMemory }: ApiOptions,
  closing: Closing,
): Route {
  return {
    operation: watch,
    admission: 'watch',
    // The fast path leaves watches to Fastify.
    async handle(request: FastifyRequest, reply: FastifyReply) {
      const raw = queryOf(request);
      const query = resumed(parseWatchQuery(raw, ['consistency']), request);
      const consistency = parseConsistency(raw.consistency);
      reply.header('cache-control', 'no-store');
      if (request.method === 'HEAD') return reply.type('text/event-stream; charset=utf-8').send();
      const signal = endSignal(reply, closing);
      const client = clientOf(request.ip);
      const turn = () => turnToSearch(client);
      const options = { ...callOptions(request, passTokenOn), turn, consistency, signal };
      const events = registry.watch(query, options)[Symbol.asyncIterator]();
      // Until the first event, the watch can fail with an error response.
      let next: IteratorResult<WatchEvent> | null = await events.next();
      begin(reply, retryText() + aheadText(query.from, next.done ? undefined : next.value));
      const stream = new EventStream(reply.raw, memory);
      try {
        while (!next.done) {
          await stream.send(next.value);
          // Thousands of watches can wait here, each with its own copy of a long record from the history on disk.
          next = null;
          next = await events.next();
        }
        stream.close(errorBody(stopping(), request.id));
      } catch (thrown) {
        const error = asRegistryError(thrown);
        if (error.code === 'internal_error') logger.error({ err: thrown, requestId: request.id }, 'a watch failed');
        else logger.debug({ requestId: request.id, reason: error.message }, 'ended a watch');
        stream.close(errorBody(error, request.id));
      } finally {
        await events.return?.();
      }
      return reply;
    },
  };
}

/** A browser that reconnects sends its position in a header, and the old URL. */
function resumed(query: WatchQuery, request: FastifyRequest): WatchQuery {
  const lastEventId = request.headers['last-event-id'];
  if (lastEventId === undefined || lastEventId === '') return query;
  const from = /^\d{1,16}$/.test(String(lastEventId)) ? Number(lastEventId) : Number.NaN;
  if (Number.isSafeInteger(from)) return { ...query, from };
  throw new RegistryError('invalid_parameter', 'Last-Event-ID must be the id of an event of this watch, a number.', {
    field: 'last-event-id',
    value: String(lastEventId).slice(0, 100),
  });
}

/** Writes the response without the framework from here on. */
function begin(reply: FastifyReply, text: string): void {
  reply.hijack();
  reply.raw.writeHead(200, {
    ...(reply.getHeaders() as Record<string, string>),
    'content-type': 'text/event-stream; charset=utf-8',
    'x-accel-buffering': 'no',
  });
  reply.raw.write(text);
}

/** Writes events to one connection, no faster than the client reads them. */
class EventStream {
  readonly #response: ServerResponse;
  readonly #comments: NodeJS.Timeout;
  readonly #memory: HeldMemory;
  #corked = false;
  /** What the connection has not taken yet; `null` if it has taken everything. */
  #unread: Held | null = null;

  constructor(response: ServerResponse, memory: HeldMemory) {
    this.#response = response;
    this.#memory = memory;
    this.#comments = setInterval(() => response.write(commentText), commentEveryMs);
    response.once('close', () => {
      clearInterval(this.#comments);
      this.#unread?.release();
    });
  }

  /** Resolves when more may be sent. @throws RegistryError when the client does not read */
  async send(event: WatchEvent): Promise<void> {
    const response = this.#response;
    if (response.destroyed) return;
    this.#gather();
    response.write(eventText(event));
    if (response.writableLength > maxBufferedBytes) await this.#drained();
  }

  /** What is sent in one turn of the loop leaves together. */
  #gather(): void {
    if (this.#corked) return;
    this.#corked = true;
    this.#response.cork();
    setImmediate(() => this.#release());
  }

  #release(): void {
    if (!this.#corked) return;
    this.#corked = false;
    this.#response.uncork();
    this.#countUnread();
  }

  #drained(): Promise<void> {
    const response = this.#response;
    return new Promise((resolve, reject) => {
      const end = () => {
        clearTimeout(stuck);
        response.off('drain', done).off('close', done);
      };
      const done = () => {
        end();
        resolve();
      };
      const stuck = setTimeout(() => {
        end();
        reject(tooSlow());
      }, stuckMs);
      response.on('drain', done).on('close', done);
    });
  }

  /** Thousands of watches that leave a little unread take a lot of memory together. */
  #countUnread(): void {
    const { socket, writableLength } = this.#response;
    // A socket that the client has closed calls back at once, and the text stays: this would never end.
    if (!socket?.writable || writableLength === 0) return;
    if (!this.#unread) {
      const unread = this.#memory.hold(0, () => socket);
      this.#unread = unread;
      // An empty write ends when everything before it was sent.
      socket.write('', (error) => {
        unread.release();
        this.#unread = null;
        if (!error) this.#countUnread();
      });
    }
    this.#unread.grow(Math.max(0, writableLength - this.#unread.bytes));
  }

  close(error: unknown): void {
    // Node ends the process for a second write after the end.
    clearInterval(this.#comments);
    if (this.#response.destroyed) return;
    // Node 22 and 24 send the end of the response before corked data.
    this.#release();
    this.#response.end(closedText(error));
    this.#countUnread();
  }
}
