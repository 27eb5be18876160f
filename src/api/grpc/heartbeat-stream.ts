import { setImmediate } from 'node:timers';
import { status as grpcStatus } from '@grpc/grpc-js';
import { processBacklog } from '../../base/runtime/backlog.ts';
import type { HeartbeatsResult, HeartbeatTarget } from '../../model/records.ts';
import type { ServedOptions } from '../../model/service.ts';
import { type ErrorDetail, toErrorDetail } from '../../wire/error-detail.ts';
import { memoryOfBody } from '../admission/body-memory.ts';
import { asRegistryError } from '../error-table.ts';
import { parseHeartbeatBatch } from '../heartbeat-batch.ts';
import type { HeartbeatService } from '../heartbeat-counting.ts';
import { stopping } from '../stopping.ts';
import { type CallContext, callOptionsOf, decoded, failure, Undecodable } from './calls.ts';
import type { StreamingCall } from './protocol/streaming-call.ts';

const name = 'HeartbeatStream';

/**
 * Short messages that wait in a stream are served together. Each would otherwise take a commit of its own, and a stream that
 * gets messages faster than entries are committed would fall behind until its instances expire.
 */
const mostWaiting = 255;
const mostWaitingBytes = 16 * 1024;

export interface HeartbeatsRequest {
  readonly instances: readonly HeartbeatTarget[];
}

interface HeartbeatStreamResponse extends HeartbeatsResult {
  /** Why the whole request failed. */
  readonly error?: ErrorDetail;
}

type Stream = StreamingCall<HeartbeatsRequest | Undecodable, HeartbeatStreamResponse>;

/** Serves a stream of batches. It responds before it reads on, so a client that sends too fast waits. */
export function heartbeatStream(context: CallContext, leases: HeartbeatService): (stream: Stream) => void {
  return (stream) => {
    const { requestId = '' } = callOptionsOf(stream, Number.POSITIVE_INFINITY, false);
    let isOver = false;
    let isIdle = true;
    /** Counts the stream and sends its status, once. @param thrown `null` when the client ended it */
    const end = (thrown: unknown) => {
      if (isOver) return;
      isOver = true;
      context.closing.forget(endIfIdle);
      // Messages may have waited in it.
      if (stream.cancelled) processBacklog.dropped();
      if (stream.cancelled) context.metrics?.grpcServed(name, statusOfGone(stream));
      else if (thrown === null) {
        context.metrics?.grpcServed(name, grpcStatus.OK);
        stream.end();
      } else {
        // The status of a stream is taken from its error event.
        stream.emit('error', failure(context, name, thrown, requestId));
      }
    };
    const endIfIdle = () => {
      if (isIdle) end(stopping());
    };
    /**
     * In a call of its own, whose variables end with it: a loop's would hold the last batch until the next one comes, in
     * every stream, and what is held for seconds is dear to collect.
     * @returns whether there may be another batch
     */
    const respondToNext = async (): Promise<boolean> => {
      const requests = await stream.next(mostWaiting, mostWaitingBytes);
      if (requests.length === 0 || isOver) return false;
      isIdle = false;
      const requestBytes = memoryOfBody(requests);
      for (const response of await responsesTo(context, leases, stream, requests, requestBytes)) {
        if (stream.cancelled) return false;
        const taken = stream.send(response);
        if (!taken) continue;
        // With thousands of failures, a response can have 1 MB. The request is kept as long.
        const unread = context.heldMemory.hold(stream.responseBytes + requestBytes, () => stream.client.socket);
        await taken;
        unread.release();
      }
      if (context.closing.aborted) throw stopping();
      isIdle = true;
      return true;
    };
    const serve = async () => {
      while (await respondToNext());
      await packetRead();
    };
    context.closing.listen(endIfIdle);
    serve().then(() => end(null), end);
  };
}

/**
 * A client that resets its stream ends it in the same breath, if it is made of Node, and the end arrives first. Both are
 * frames of one packet, as a rule: when all of it has been read, the stream says whether it was cancelled.
 */
function packetRead(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/**
 * A call whose deadline has passed is cancelled, too. Its timer can fire up to a millisecond
 * before the wall clock shows that time.
 */
function statusOfGone(stream: Stream): grpcStatus {
  return stream.getDeadline() - 1 <= Date.now() ? grpcStatus.DEADLINE_EXCEEDED : grpcStatus.CANCELLED;
}

/** The requests take one place together. */
async function responsesTo(
  context: CallContext,
  leases: HeartbeatService,
  stream: Stream,
  requests: readonly (HeartbeatsRequest | Undecodable)[],
  requestBytes: number,
): Promise<HeartbeatStreamResponse[]> {
  const account = context.gate.enter('heartbeat', stream.client.name);
  account.keep(requestBytes);
  // A stream has no use for its own deadline here: each batch has the registry's usual time.
  const usual = callOptionsOf(stream, Number.POSITIVE_INFINITY, context.passTokenOn);
  const options = account.overLimit ? { ...usual, overLimit: account.overLimit } : usual;
  const failed = (thrown: unknown): HeartbeatStreamResponse => {
    const error = asRegistryError(thrown);
    const { requestId = '' } = options;
    if (error.code === 'internal_error') {
      context.logger.error({ err: thrown, requestId }, 'a batch of heartbeats failed inside');
    }
    return { renewed: 0, failed: [], error: toErrorDetail(error, requestId) };
  };
  const responseTo = async (request: HeartbeatsRequest | Undecodable) => {
    try {
      const { instances } = decoded(request);
      return await leases.heartbeats(parseHeartbeatBatch({ instances }, context.limits.heartbeatsPerRequest), options);
    } catch (thrown) {
      return failed(thrown);
    }
  };
  try {
    return (await renewTogether(context, requests, options)) ?? (await Promise.all(requests.map(responseTo)));
  } catch (thrown) {
    return Array(requests.length).fill(failed(thrown));
  } finally {
    account.close();
  }
}

/**
 * Renews the leases of several messages with one call, so that a backlog makes heartbeats cheaper.
 * @returns `null` if a message needs a response of its own. It does no harm to renew a lease twice
 */
async function renewTogether(
  { registry, limits, metrics }: CallContext,
  requests: readonly (HeartbeatsRequest | Undecodable)[],
  options: ServedOptions,
): Promise<HeartbeatStreamResponse[] | null> {
  if (requests.length === 1) return null;
  const batches = requests.map((request) => (request instanceof Undecodable ? [] : request.instances));
  const all = batches.flat();
  if (batches.some(({ length }) => length === 0) || all.length > limits.heartbeatsPerRequest) return null;
  const { renewed } = await registry.heartbeats(all, options).catch((error: unknown) => {
    metrics?.heartbeatsServed(0, all.length);
    throw error;
  });
  if (renewed < all.length) return null;
  metrics?.heartbeatsServed(renewed, 0);
  return batches.map(({ length }) => ({ renewed: length, failed: [] }));
}
