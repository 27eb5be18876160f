import { memoize } from '../../../shared/base/memoize.ts';
import { RecentWeakMap } from '../../../shared/base/recent-weak-map.ts';
import { fromWatchRequest, toWatchResponse, type WatchRequest } from '../../../shared/grpc-messages/watch-messages.ts';
import type { StreamedEvent } from '../../../shared/model/queries/grouped-watch.ts';
import { parseConsistency, parseWatchQuery } from '../../../shared/model/queries/queries.ts';
import { parametersOf } from '../../../shared/model/queries/query-parameters.ts';
import { Slabs } from '../cached-bytes.ts';
import { watchAnyEvents } from '../operations.ts';
import { unlessStuck } from '../stopping.ts';
import type { Exchange } from './calls.ts';
import { watchResponseBytes } from './change-bytes.ts';

const slabs = new Slabs();

/** Encodes each change only once, however many streams receive it. All streams get the same object for a change. */
const bytesOfChange = memoize(new RecentWeakMap<StreamedEvent, Uint8Array>(1_024), (event: StreamedEvent) =>
  slabs.copy(encode(event)),
);

function encode(event: StreamedEvent): Uint8Array {
  return watchResponseBytes(toWatchResponse(event));
}

/** Streams share only changes. Other events bypass the cache, so that a long first list does not push the changes out. */
function bytesOf(event: StreamedEvent): Uint8Array {
  return 'record' in event && event.type !== 'current' ? bytesOfChange(event) : encode(event);
}

/** Serves a stream of changes, no faster than its client reads them. */
export async function serveWatch(exchange: Exchange): Promise<never> {
  const { call, stream } = exchange;
  const request = exchange.request<WatchRequest>();
  const query = parseWatchQuery(parametersOf(fromWatchRequest(request)));
  const events = await call.run(watchAnyEvents, query, { consistency: parseConsistency(request.consistency) });
  // `for await` would keep the last event in memory until the next one comes.
  const sendNext = async () => {
    const next = await events.next();
    // The signal follows a change of the token's rights only after a moment.
    call.requireValidToken();
    const taken = !next.done && stream.send(bytesOf(next.value));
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
