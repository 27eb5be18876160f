import { memoize } from '../../base/memoize.ts';
import { parseConsistency, parseWatchQuery } from '../../model/queries/queries.ts';
import { parametersOf } from '../../model/queries/query-parameters.ts';
import { fromWatchRequest, toWatchResponse, type WatchRequest, type WatchResponse } from '../../wire/watch-messages.ts';
import { watchAnyEvents } from '../operations.ts';
import { unlessStuck } from '../stopping.ts';
import type { Exchange } from './calls.ts';
import { watchResponseBytes } from './change-bytes.ts';

/** Encodes each change only once, however many streams receive it. All streams get the same object for a change. */
const bytesOf = memoize(new WeakMap<WatchResponse, Uint8Array>(), watchResponseBytes);

/** Serves a stream of changes, no faster than its client reads them. */
export async function serveWatch(exchange: Exchange): Promise<never> {
  const { call, stream } = exchange;
  const request = exchange.request<WatchRequest>();
  const query = parseWatchQuery(parametersOf(fromWatchRequest(request)));
  const events = await call.run(watchAnyEvents, query, { consistency: parseConsistency(request.consistency) });
  // `for await` would keep the last event in memory until the next one comes.
  const sendNext = async () => {
    const next = await events.next();
    const taken = !next.done && stream.send(bytesOf(toWatchResponse(next.value)));
    if (taken) await unlessStuck(taken);
    return !next.done;
  };
  try {
    while (!call.signal.aborted && (await sendNext()));
  } finally {
    await events.return?.();
  }
  throw call.endReason;
}
