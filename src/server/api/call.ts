import type { Eventually } from '../../shared/base/eventually.ts';
import { processScheduler } from '../../shared/base/runtime/scheduler.ts';
import { environmentsOf } from '../../shared/model/access/write-rights.ts';
import type { Consistency, LongPoll, ServedOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { isWriteRight } from './access/access.ts';
import { nodeLimitFor, parseIdempotencyKey, senderOf, tokenToPassOn } from './access/forwarded-headers.ts';
import { nameIn } from './access/grants.ts';
import { actorOf } from './access/identity.ts';
import { visibilityOf } from './access/token-visibility.ts';
import { memoryOfBody } from './admission/body-memory.ts';
import type { Ticket } from './admission/budget.ts';
import type { ApiLimits } from './api-options.ts';
import type { Arrival } from './authorized-call.ts';
import { BudgetedCall } from './budgeted-call.ts';
import { asRegistryError } from './error-table.ts';
import { type Operation, operations } from './operations.ts';
import type { Pipeline } from './pipeline.ts';
import { stopping } from './stopping.ts';

/**
 * The size up to which a request body counts as short. Short heartbeats are parsed at once. Longer bodies wait for
 * their turn, because parsing 1 MiB can take 50 ms.
 */
const shortBytes = 4 * 1024;

/** How current the result of a read must be, and whether the read is a long poll. */
export interface Freshness {
  readonly consistency?: Consistency | undefined;
  readonly longPoll?: LongPoll | undefined;
}

/**
 * One request or stream, in any protocol. The protocol calls these methods in order:
 *
 * 1. `admit`, before it reads the body. This checks the caller's right and takes a place in the memory budget.
 * 2. `begin`, when the request is complete. This schedules the work, in which the protocol decodes the input, calls
 * `run` and encodes the result.
 * 3. `close`, when the response is sent or the client has disconnected. This records the metrics. The place in the
 * budget is freed when the work has ended, too.
 *
 * This class schedules and runs the work. `AuthorizedCall` has the rights and the audit, and `BudgetedCall` has the memory.
 * They are base classes and not separate objects, so that a request allocates only one object for all three.
 */
export class Call extends BudgetedCall {
  readonly #leaveConnection: () => void;
  #end: AbortController | null = null;
  #bodyBytes = 0;

  constructor(pipeline: Pipeline, arrival: Arrival) {
    super(pipeline, arrival);
    this.#leaveConnection = pipeline.connections.begin(arrival.socket);
  }

  get limits(): ApiLimits {
    return this.pipeline.services.limits;
  }

  /**
   * Runs the work of this call now, or in a later turn of the event loop if its lane is busy.
   * @param bodyBytes the size of the body that the work has to decode
   */
  begin(work: () => unknown, fail: (thrown: unknown) => void, bodyBytes = 0): void {
    const lane = this.ticket?.lane ?? 'request';
    this.isWorking = true;
    this.#bodyBytes = bodyBytes;
    if (this.identifying) {
      this.setWaitingBytes(bodyBytes);
      void this.identifying
        .finally(() => this.setWaitingBytes(0))
        .then(
          () => this.begin(work, fail, bodyBytes),
          (thrown) => this.#work(() => Promise.reject(thrown), fail),
        );
      return;
    }
    if ((lane === 'heartbeat' && bodyBytes <= shortBytes) || processScheduler.isFree(lane)) {
      this.#work(work, fail);
      return;
    }
    this.setWaitingBytes(bodyBytes);
    const resume = () => {
      this.setWaitingBytes(0);
      // A short write runs even if its client has disconnected, because a process can send its deregistration and exit.
      const isWanted = !this.isClosed || (isWriteRight(this.operation?.right) && bodyBytes <= shortBytes);
      if (!isWanted && lane === 'heartbeat') processScheduler.backlog.dropped();
      this.#work(isWanted ? work : () => {}, fail);
    };
    processScheduler.later(lane, this.client, resume, bodyBytes);
  }

  #work(work: () => unknown, fail: (thrown: unknown) => void): void {
    let result: unknown;
    try {
      result = work();
    } catch (thrown) {
      result = Promise.reject(thrown);
    }
    if (!(result instanceof Promise)) {
      this.#worked();
      return;
    }
    result.then(
      () => this.#worked(),
      (thrown: unknown) => {
        this.entry?.endEarly(asRegistryError(thrown).code);
        this.#worked();
        fail(thrown);
      },
    );
  }

  #worked(): void {
    this.isWorking = false;
    if (this.isClosed) this.#release();
  }

  /**
   * Runs an operation. Checks the caller's right first, unless `admit` has done that for the same operation.
   * @throws RegistryError
   */
  run<In, Out>(operation: Operation<In, Out>, input: In, freshness?: Freshness): Eventually<Out> {
    const lane = freshness?.longPoll ? 'watch' : operation.lane;
    // A long poll frees the memory that an earlier read of this call reserved, so that other responses need not wait.
    if (lane === 'watch') this.releaseResponse();
    if (operation !== this.operation || lane !== this.ticket?.lane) this.admit(operation, lane, input);
    if (this.identifying) return this.identifying.then(() => this.run(operation, input, freshness));
    const { tokens } = this.pipeline.services;
    // A member that was disconnected may not know that a token was deleted, so it catches up first. Calls that work
    // without a leader use the tokens that the member knows.
    const needsLeader = (lane === 'request' || lane === 'watch') && freshness?.consistency !== 'stale';
    if (this.identity.hash === undefined || !needsLeader || !tokens || tokens.isUpToDate) {
      return this.#run(operation, input, freshness);
    }
    return tokens.catchUp().then(() => this.#run(operation, input, freshness));
  }

  #run<In, Out>(operation: Operation<In, Out>, input: In, freshness?: Freshness): Eventually<Out> {
    const { services } = this.pipeline;
    // The token may have expired or been deleted since the headers arrived, so it is checked again.
    const end = this.endOfToken(operation.onlyRenews?.(input) ?? false, input);
    if (end) throw end;
    if (operation.right !== 'write') {
      const keptBytes = this.#bodyBytes + (operation.workBytes?.(input) ?? 0);
      if (keptBytes > 0) this.ticket?.keep(keptBytes);
      const options = this.#options(operation, freshness);
      if (this.entry) return this.entry.run(input, () => operation.run(services, input, options, this));
      const result = operation.run(services, input, options, this);
      return freshness?.longPoll ? this.unlessTokenEnded(result) : result;
    }
    const refusal = this.refusalToChange(input);
    if (refusal) throw refusal;
    this.ticket?.keep(memoryOfBody(input) + (operation.workBytes?.(input) ?? 0));
    const options = this.#options(operation, undefined, nameIn(input));
    if (this.entry) return this.entry.run(input, () => operation.run(services, input, options, this));
    return operation.run(services, input, options, this);
  }

  /**
   * Builds the options for the registry in one literal. Spreading an object and adding fields would take a tenth of the
   * time of a lookup.
   */
  #options({ right, lane }: Operation, freshness?: Freshness, service?: string): ServedOptions {
    const { requestId, arrivedMs, deadlineMs } = this.arrival;
    const longPoll = freshness?.longPoll;
    const isRead = right === 'read';
    const { passTokenOn } = this.pipeline.services;
    return {
      requestId,
      client: this.client,
      arrivedMs,
      // An expired deadline is passed on as 1 ms, because only the registry knows whether the request had an effect.
      timeoutMs: deadlineMs === undefined ? undefined : Math.max(1, deadlineMs - Date.now()),
      idempotencyKey: isWriteRight(right) ? parseIdempotencyKey(this.arrival) : undefined,
      actor: isWriteRight(right) ? actorOf(this.identity, this.client) : undefined,
      sender:
        lane === 'heartbeat' || this.operation === operations.reportCalls
          ? senderOf(this.arrival, this.client)
          : undefined,
      // A gateway passes on the source of heartbeats too, so that the members can tell their senders apart.
      source: right === 'write' && (lane !== 'heartbeat' || passTokenOn) ? this.source : undefined,
      environments: right === 'write' ? environmentsOf(this.identity, service) : undefined,
      onNode: isWriteRight(right) ? nodeLimitFor(this.identity, this.arrival) : undefined,
      visibility: isRead ? visibilityOf(this.identity) : undefined,
      authToken: passTokenOn ? tokenToPassOn(this.arrival) : undefined,
      visibilityRevision: this.identity.visibilityRevision,
      overLimit: this.ticket?.overLimit,
      consistency: freshness?.consistency,
      longPoll: longPoll && { after: longPoll.after, waitMs: longPoll.waitMs, signal: this.signal },
      signal: lane === 'watch' ? this.signal : undefined,
      isGone: isRead ? () => this.isClosed : undefined,
      keep: isRead ? (bytes) => (this.ticket as Ticket).keep(bytes) : undefined,
      reserve: isRead || right === 'write-keys' ? (bytes) => this.reserve(bytes) : undefined,
    };
  }

  /** This signal is aborted when the call is closed, its token expires or is deleted, or the server begins to stop. */
  get signal(): AbortSignal {
    if (!this.#end) {
      this.#end = new AbortController();
      if (this.isClosed || this.pipeline.isClosing) this.#end.abort();
      else this.pipeline.waiting.add(this.#end, this.canEnd ? () => this.endOfToken() : null);
    }
    return this.#end.signal;
  }

  /** The error that a stream sends to its client after `signal` has ended the stream. */
  get endReason(): RegistryError {
    return this.signal.reason instanceof RegistryError ? this.signal.reason : stopping();
  }

  /**
   * Throws if the call is closed. Long work calls this between slices, so that it stops when nobody needs the result.
   * @throws RegistryError `service_unavailable`
   */
  readonly check = (): void => {
    if (this.isClosed) throw new RegistryError('service_unavailable', 'The client is gone.');
  };

  /** Converts anything thrown into the error that the client gets. Logs the details of an unexpected error. */
  explain(thrown: unknown): RegistryError {
    const error = asRegistryError(thrown);
    // An admin request can fail before its operation runs, for example because its body is too long.
    this.failEntry(error.code);
    if (error.code === 'internal_error') {
      const facts = { requestId: this.arrival.requestId, err: thrown };
      this.pipeline.services.logger.error(facts, 'a request failed with an unexpected error');
    }
    return error;
  }

  /** @param outcome what the metrics and the log record; omit it if another call takes over the request */
  close(outcome?: { readonly endpoint: string; readonly method: string; readonly status: number }): void {
    if (this.isClosed) return;
    this.isClosed = true;
    const { services, connections, waiting, protocol } = this.pipeline;
    this.#leaveConnection();
    this.setWaitingBytes(0);
    if (this.#end) waiting.delete(this.#end);
    this.#end?.abort();
    // Work that is still running keeps its place in the budget. Otherwise clients could start unlimited work by
    // disconnecting.
    if (!this.isWorking) this.#release();
    if (!outcome) return;
    const { endpoint, method, status } = outcome;
    const { socket, requestId, arrivedMs } = this.arrival;
    if (services.passTokenOn && this.ticket?.lane === 'heartbeat' && status < 400) connections.hasHeartbeats(socket);
    const durationMs = arrivedMs === undefined ? 0 : performance.now() - arrivedMs;
    services.metrics?.served(protocol, endpoint, method, status, durationMs / 1_000);
    if (!services.logger.isLevelEnabled('debug')) return;
    services.logger.debug({ requestId, method, endpoint, status, durationMs: Math.round(durationMs) }, 'answered');
  }

  #release(): void {
    // The client can disconnect before its admin operation runs.
    this.failEntry('service_unavailable');
    this.releaseResponse();
    this.ticket?.close();
  }
}
