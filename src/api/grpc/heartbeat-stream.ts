import { setImmediate } from 'node:timers/promises';
import { processScheduler } from '../../base/runtime/scheduler.ts';
import { RegistryError } from '../../model/errors.ts';
import type { HeartbeatsResult, HeartbeatTarget } from '../../model/records.ts';
import { type ErrorDetail, toErrorDetail } from '../../wire/error-detail.ts';
import { memoryOfBody } from '../admission/body-memory.ts';
import { operations } from '../operations.ts';
import { Call, type Pipeline } from '../pipeline.ts';
import { arrivalOf, type Exchange } from './calls.ts';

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

/** A message, or why it is none. */
type Received = HeartbeatsRequest | RegistryError;

/** Serves a stream of batches. It responds before it reads on, so a client that sends too fast waits. */
export async function serveHeartbeatStream(pipeline: Pipeline, exchange: Exchange): Promise<void> {
  const { call, stream } = exchange;
  // A stream could stay open without a place for any time.
  if (call.overLimit) throw call.overLimit;
  const decode = (message: Buffer): Received => {
    try {
      return exchange.decode<HeartbeatsRequest>(message);
    } catch (error) {
      return error as RegistryError;
    }
  };
  let isIdle = true;
  /**
   * In a call of its own, whose variables end with it: a loop's would hold the last batch until the next one comes, in
   * every stream, and what is held for seconds is dear to collect.
   * @returns whether there may be another batch
   */
  const respondToNext = async (): Promise<boolean> => {
    const requests = await stream.next(decode, mostWaiting, mostWaitingBytes);
    if (requests.length === 0) return false;
    isIdle = false;
    for (const response of await responsesTo(new Call(pipeline, arrivalOf(stream, false)), requests)) {
      // With thousands of failures, a response can have 1 MB. The requests are kept as long.
      const taken = exchange.sendCounted(response, () => memoryOfBody(requests));
      if (taken) await taken;
    }
    if (call.signal.aborted) throw call.endReason;
    isIdle = true;
    return true;
  };
  call.signal.addEventListener('abort', () => isIdle && exchange.fail(call.endReason));
  while (await respondToNext());
  // A client made of Node that resets its stream ends it in the same packet, and the end arrives first.
  await setImmediate();
  // Messages may have waited in it.
  if (stream.isEnded) processScheduler.backlog.dropped();
}

/** @param call the requests take one place together */
async function responsesTo(call: Call, requests: readonly Received[]): Promise<HeartbeatStreamResponse[]> {
  const failed = (thrown: unknown): HeartbeatStreamResponse => ({
    renewed: 0,
    failed: [],
    error: toErrorDetail(call.explain(thrown), call.arrival.requestId),
  });
  const responseTo = async (request: Received) => {
    try {
      if (request instanceof RegistryError) throw request;
      return await call.run(operations.heartbeats, request);
    } catch (thrown) {
      return failed(thrown);
    }
  };
  try {
    return (await renewTogether(call, requests)) ?? (await Promise.all(requests.map(responseTo)));
  } catch (thrown) {
    return Array(requests.length).fill(failed(thrown));
  } finally {
    call.close();
  }
}

/**
 * Renews the leases of several messages with one call, so that a backlog makes heartbeats cheaper.
 * @returns `null` if a message needs a response of its own. It does no harm to renew a lease twice
 */
async function renewTogether(call: Call, requests: readonly Received[]): Promise<HeartbeatStreamResponse[] | null> {
  if (requests.length === 1) return null;
  const batches = requests.map((request) => (request instanceof RegistryError ? [] : request.instances));
  const instances = batches.flat();
  if (batches.some(({ length }) => length === 0) || instances.length > call.limits.heartbeatsPerRequest) return null;
  const { renewed } = await call.run(operations.heartbeats, { instances, isAttempt: true });
  return renewed < instances.length ? null : batches.map(({ length }) => ({ renewed: length, failed: [] }));
}
