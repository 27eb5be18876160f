import { status as grpcStatus, type MethodDefinition } from '@grpc/grpc-js';
import { madeOnce } from '../../base/made-once.ts';
import { parseConsistency, parseWatchQuery } from '../../model/queries/queries.ts';
import { parametersOf } from '../../model/queries/query-parameters.ts';
import type { ServedOptions } from '../../model/service.ts';
import { fromWatchRequest, toWatchResponse, type WatchRequest, type WatchResponse } from '../../wire/watch-messages.ts';
import type { Account } from '../admission/budget.ts';
import { turnToBegin, turnToSearch } from '../request-turns.ts';
import { stopping } from '../stopping.ts';
import { type CallContext, callOptionsOf, decoded, failure, type Undecodable } from './calls.ts';
import type { StreamingCall } from './protocol/streaming-call.ts';
import { roomAgain } from './room-again.ts';

const name = 'Watch';

type Stream = StreamingCall<WatchRequest | Undecodable, WatchResponse>;

/** Serves a stream of changes, as fast as its client takes them and no faster. */
export function watchStream(context: CallContext): (stream: Stream) => void {
  return (stream) => {
    const ended = new AbortController();
    const end = () => ended.abort();
    context.closing.listen(end);
    stream.on('cancelled', end).on('close', end);
    const { requestId = '', authToken } = callOptionsOf(stream, stream.getDeadline(), context.passTokenOn);
    const client = stream.client.name;
    let account: Account | undefined;
    const work = async () => {
      account = context.gate.enter('watch', client, stream.requestBytes);
      await deliver(context, stream, { requestId, authToken, client, signal: ended.signal });
    };
    stream.once('cancelled', () => account?.abandon());
    work()
      .then(() => {
        if (!stream.cancelled) throw stopping();
        context.metrics?.grpcServed(name, grpcStatus.CANCELLED);
      })
      .catch((thrown: unknown) => {
        if (stream.cancelled) context.metrics?.grpcServed(name, grpcStatus.CANCELLED);
        // The status of a stream is taken from its error event.
        else stream.emit('error', failure(context, name, thrown, requestId));
      })
      .finally(() => {
        account?.close();
        context.closing.forget(end);
      });
  };
}

async function deliver(
  context: CallContext,
  stream: Stream,
  options: ServedOptions & { readonly signal: AbortSignal },
): Promise<void> {
  const request = decoded(stream.request);
  await turnToBegin('watch', options.client ?? '');
  if (options.signal.aborted) return;
  const query = parseWatchQuery(parametersOf(fromWatchRequest(request)));
  const consistency = parseConsistency(request.consistency);
  if (context.closing.aborted) return;
  const turn = () => turnToSearch(options.client ?? '');
  const events = context.registry.watch(query, { ...options, turn, consistency })[Symbol.asyncIterator]();
  // `for await` would keep the last event in memory until the next one comes.
  const sendNext = async () => {
    const next = await events.next();
    if (!next.done && !stream.write(toWatchResponse(next.value))) await roomAgain(stream);
    return !next.done && !options.signal.aborted;
  };
  try {
    while (await sendNext());
  } finally {
    await events.return?.();
  }
}

/** Encodes each message once, however many streams it goes to: a change is the same object for all of them. */
export function encodedOnce<Request, Response extends object>(
  method: MethodDefinition<Request, Response>,
): MethodDefinition<Request, Response> {
  return { ...method, responseSerialize: madeOnce(new WeakMap<Response, Buffer>(), method.responseSerialize) };
}
