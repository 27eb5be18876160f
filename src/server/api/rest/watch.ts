import type { FastifyReply, FastifyRequest } from 'fastify';
import type { GroupedWatchQuery, StreamedEvent } from '../../../shared/model/queries/grouped-watch.ts';
import { parseConsistency, parseWatchQuery } from '../../../shared/model/queries/queries.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { errorBody } from '../error-table.ts';
import { EventStream } from '../http/event-stream.ts';
import { aheadText, closedText, eventText, retryText } from '../http/event-text.ts';
import { queryOf } from '../http/requests.ts';
import type { Route } from '../http/route.ts';
import { watchAnyEvents } from '../operations.ts';
import { watch } from './contract/read-operations.ts';

/** Serves `GET /watch`, which streams changes as Server-Sent Events. The fast path leaves watches to Fastify. */
export const watchRoute: Route = {
  endpoint: watch,
  async handle(request: FastifyRequest, reply: FastifyReply) {
    const { call } = request;
    const raw = queryOf(request);
    const query = resumed(parseWatchQuery(raw, ['consistency']), request);
    const consistency = parseConsistency(raw.consistency);
    reply.header('cache-control', 'no-store');
    if (request.method === 'HEAD') return void reply.type('text/event-stream; charset=utf-8').send();
    const events = await call.run(watchAnyEvents, query, { consistency });
    // The stream opens only after the first event, so that an early failure gets a normal error response.
    let next: IteratorResult<StreamedEvent> | null = await events.next();
    const stream = new EventStream(
      reply,
      call,
      retryText() + aheadText(query.from, next.done ? undefined : next.value),
    );
    try {
      while (!next.done && !call.signal.aborted) {
        // The signal follows a change of the token's rights only after a moment.
        call.requireValidToken();
        await stream.send(eventText(next.value));
        // The sent event is dropped before the wait. Thousands of watches can wait here, each with its own copy of a
        // long record from the history on disk.
        next = null;
        next = await events.next();
      }
      stream.close(closedText(errorBody(call.endReason, request.id)));
    } catch (thrown) {
      stream.close(closedText(errorBody(call.explain(thrown), request.id)));
    } finally {
      await events.return?.();
    }
  },
};

/**
 * Lets `Last-Event-ID` override the query's `from`. A browser reconnects with the old URL, and sends its position in
 * that header.
 */
function resumed(query: GroupedWatchQuery, request: FastifyRequest): GroupedWatchQuery {
  const lastEventId = request.headers['last-event-id'];
  if (lastEventId === undefined || lastEventId === '') return query;
  const from = /^\d{1,16}$/.test(String(lastEventId)) ? Number(lastEventId) : Number.NaN;
  if (Number.isSafeInteger(from)) return { ...query, from };
  throw new RegistryError('invalid_parameter', 'Last-Event-ID must be the id of an event of this watch, a number.', {
    field: 'last-event-id',
    value: String(lastEventId).slice(0, 100),
  });
}
