import type { ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { RegistryError } from '../../model/errors.ts';
import { parseConsistency, parseWatchQuery } from '../../model/queries/queries.ts';
import type { WatchEvent } from '../../model/records.ts';
import type { WatchQuery } from '../../model/service.ts';
import { errorBody } from '../error-table.ts';
import { aheadText, closedText, commentText, eventText, retryText } from '../http/event-text.ts';
import { queryOf } from '../http/requests.ts';
import type { Route } from '../http/route.ts';
import { operations } from '../operations.ts';
import type { Call } from '../pipeline.ts';
import { unlessStuck } from '../stopping.ts';
import { watch } from './contract/read-operations.ts';

const commentEveryMs = 15_000;

/** Unsent text of a connection from which the watch waits for the client. */
const maxBufferedBytes = 256 * 1024;

/** `GET /watch`: changes as Server-Sent Events. The fast path leaves watches to Fastify. */
export const watchRoute: Route = {
  endpoint: watch,
  async handle(request: FastifyRequest, reply: FastifyReply) {
    const { call } = request;
    const raw = queryOf(request);
    const query = resumed(parseWatchQuery(raw, ['consistency']), request);
    const consistency = parseConsistency(raw.consistency);
    reply.header('cache-control', 'no-store');
    if (request.method === 'HEAD') return void reply.type('text/event-stream; charset=utf-8').send();
    const events = await call.run(operations.watch, query, { consistency });
    // Until the first event, the watch can fail with an error response.
    let next: IteratorResult<WatchEvent> | null = await events.next();
    begin(reply, retryText() + aheadText(query.from, next.done ? undefined : next.value));
    const stream = new EventStream(reply.raw, call);
    try {
      while (!next.done && !call.signal.aborted) {
        await stream.send(next.value);
        // Thousands of watches can wait here, each with its own copy of a long record from the history on disk.
        next = null;
        next = await events.next();
      }
      stream.close(errorBody(call.endReason, request.id));
    } catch (thrown) {
      stream.close(errorBody(call.explain(thrown), request.id));
    } finally {
      await events.return?.();
    }
  },
};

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
  readonly #call: Call;
  #corked = false;
  /** The connection has not taken everything. */
  #isUnread = false;

  constructor(response: ServerResponse, call: Call) {
    this.#response = response;
    this.#call = call;
    this.#comments = setInterval(() => response.write(commentText), commentEveryMs);
    response.once('close', () => clearInterval(this.#comments));
  }

  /** Resolves when more may be sent. @throws RegistryError when the client does not read */
  async send(event: WatchEvent): Promise<void> {
    const response = this.#response;
    if (response.destroyed) return;
    this.#gather();
    response.write(eventText(event));
    if (response.writableLength > maxBufferedBytes) await unlessStuck(this.#drained());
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
    return new Promise((resolve) => {
      const done = () => {
        this.#response.off('drain', done).off('close', done);
        resolve();
      };
      this.#response.on('drain', done).on('close', done);
    });
  }

  /** Thousands of watches that leave a little unread take a lot of memory together. */
  #countUnread(): void {
    const { socket, writableLength } = this.#response;
    // A socket that the client has closed calls back at once, and the text stays: this would never end.
    if (!socket?.writable || writableLength === 0) return;
    this.#call.hold(writableLength);
    if (this.#isUnread) return;
    this.#isUnread = true;
    // An empty write ends when everything before it was sent.
    socket.write('', (error) => {
      this.#call.hold(0);
      this.#isUnread = false;
      if (!error) this.#countUnread();
    });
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
