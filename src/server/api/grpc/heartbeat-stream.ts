import { setImmediate } from 'node:timers/promises';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { type ErrorDetail, toErrorDetail } from '../../../shared/grpc-messages/error-detail.ts';
import type { HeartbeatsResult } from '../../../shared/model/results.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { HeartbeatTarget } from '../../../shared/replicated/records.ts';
import { memoryOfBody } from '../admission/body-memory.ts';
import { Call } from '../call.ts';
import { operations } from '../operations.ts';
import type { Pipeline } from '../pipeline.ts';
import { arrivalOf, type Exchange } from './calls.ts';
import { JoinedHeartbeats } from './joined-heartbeats.ts';

/**
 * Up to this many short messages that wait in a stream are served together with the first. Each would otherwise need a
 * commit of its own, and a stream whose messages arrive faster than commits would fall behind until its instances
 * expire.
 */
const maxWaiting = 255;
const maxWaitingBytes = 16 * 1024;

export interface HeartbeatsRequest {
  readonly instances: readonly HeartbeatTarget[];
  /** Takes the place of `instances` for a candidate, because the result of a batch does not say who leads. */
  readonly single?: HeartbeatTarget | undefined;
}

interface HeartbeatStreamResponse extends HeartbeatsResult {
  /** The error, if the request failed as a whole. */
  readonly error?: ErrorDetail;
  readonly leader_token?: number | undefined;
}

/** A decoded message, or the error that decoding it caused. */
type Received = HeartbeatsRequest | RegistryError;

/**
 * Serves a stream of heartbeat batches. It responds before it reads more, so flow control slows a client that sends too
 * fast.
 */
export async function serveHeartbeatStream(pipeline: Pipeline, exchange: Exchange): Promise<void> {
  const { call, stream } = exchange;
  // Single heartbeats may exceed the budget, but a stream may not, because it can stay open indefinitely.
  if (call.overLimit) throw call.overLimit;
  const decode = (message: Buffer): Received => exchange.decodeOrError<HeartbeatsRequest>(message);
  let isIdle = true;
  /**
   * Serves the next messages, and returns false when the stream has ended. This is a function so that its variables are
   * freed after each batch. Variables of a loop would keep the last batch of every stream alive for seconds, and such
   * objects are expensive to garbage-collect.
   */
  const respondToNext = async (): Promise<boolean> => {
    // These messages have waited in the lane `receive` already, and must not wait behind all newer input again.
    const requests = await stream.next(decode, maxWaiting, maxWaitingBytes, 'heartbeat');
    if (requests.length === 0) return false;
    isIdle = false;
    // One call serves all these requests, so that they take one place in the budget together.
    const together = new Call(pipeline, arrivalOf(stream, false));
    let responses: readonly HeartbeatStreamResponse[];
    try {
      responses =
        requests.length === 1
          ? [await responseTo(together, requests[0] as Received)]
          : await responsesTo(together, requests);
    } finally {
      together.close();
    }
    for (const response of responses) {
      // With thousands of failures, a response can have 1 MB. The requests stay in memory until it is read, so they are
      // counted too.
      const taken = exchange.sendCounted(response, () => memoryOfBody(requests));
      if (taken) await taken;
    }
    if (call.signal.aborted) throw call.endReason;
    isIdle = true;
    return true;
  };
  call.signal.addEventListener('abort', () => isIdle && exchange.fail(call.endReason));
  while (await respondToNext());
  // A Node.js client that resets its stream sends the end of the stream first, in the same packet. This pause lets the
  // reset be processed.
  await setImmediate();
  // A stream that was reset may have had unread heartbeats, which are now lost.
  if (stream.isEnded) processScheduler.backlog.dropped();
}

function failedResponse(call: Call, thrown: unknown): HeartbeatStreamResponse {
  return { renewed: 0, failed: [], error: toErrorDetail(call.explain(thrown), call.arrival.requestId) };
}

async function responseTo(call: Call, request: Received): Promise<HeartbeatStreamResponse> {
  try {
    if (request instanceof RegistryError) throw request;
    if (!request.single) return await call.run(operations.heartbeats, request);
    if (request.instances.length > 0) {
      throw new RegistryError('validation_error', 'single and instances cannot be combined. Send two requests.', {
        field: 'single',
      });
    }
    const { leader_token } = await call.run(operations.heartbeat, request.single);
    return { renewed: 1, failed: [], leader_token };
  } catch (thrown) {
    return failedResponse(call, thrown);
  }
}

async function responsesToJoined(
  call: Call,
  joined: JoinedHeartbeats,
  count: number,
): Promise<HeartbeatStreamResponse[]> {
  if (count === 0) return [];
  try {
    return joined.split(await call.run(operations.heartbeats, { instances: joined.instances }));
  } catch (thrown) {
    return Array(count).fill(failedResponse(call, thrown));
  }
}

async function responsesTo(call: Call, requests: readonly Received[]): Promise<HeartbeatStreamResponse[]> {
  const joined = new JoinedHeartbeats(call.limits.heartbeatsPerRequest);
  const areJoined = requests.map(
    (each) => !(each instanceof RegistryError || each.single) && joined.add(each.instances),
  );
  const others = requests.filter((_, position) => !areJoined[position]);
  const [together, alone] = await Promise.all([
    responsesToJoined(call, joined, requests.length - others.length),
    Promise.all(others.map((request) => responseTo(call, request))),
  ]);
  return areJoined.map((isJoined) => (isJoined ? together : alone).shift() as HeartbeatStreamResponse);
}
