import type { Eventually } from '../../shared/base/eventually.ts';
import { processScheduler } from '../../shared/base/runtime/scheduler.ts';
import type { ServedOptions, Source } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { isWriteRight } from './access/access.ts';
import type { PendingEntry } from './access/audit-trail.ts';
import { nameIn } from './access/grants.ts';
import type { Identity } from './access/identity.ts';
import { memoryOfBody } from './admission/body-memory.ts';
import type { CallLane } from './admission/budget.ts';
import type { ApiLimits } from './api-options.ts';
import { type Arrival, CallAuthorization } from './call-authorization.ts';
import { CallMemory, type CallState } from './call-memory.ts';
import {
  buildKeyWriteOptions,
  buildPlainOptions,
  buildReadOptions,
  buildWriteOptions,
  type Freshness,
} from './call-options.ts';
import { asRegistryError, isUnauthorizedStatus } from './error-table.ts';
import type { Operation } from './operations.ts';
import type { Pipeline } from './pipeline.ts';
import { stopping } from './stopping.ts';

/**
 * The size up to which a request body counts as short. Short heartbeats are parsed at once. Longer bodies wait for
 * the scheduler, because parsing 1 MiB can take 50 ms.
 */
const shortBytes = 4 * 1024;

/**
 * One request or stream, in any protocol. The protocol calls these methods in order:
 *
 * 1. `admit`, before it reads the body. This checks the caller's right and takes a place in the memory budget.
 * 2. `begin`, when the request is complete. This schedules the work, in which the protocol decodes the input, calls
 * `run` and encodes the result.
 * 3. `close`, when the response is sent or the client has disconnected. This records the metrics. The place in the
 * budget is freed when the work has ended, too.
 *
 * This class schedules and runs the work. Its `CallAuthorization` has the rights and the audit, and its `CallMemory` has
 * the place in the budget. An operation sees only the authorization.
 */
export class Call implements CallState {
  /** With this field and `check`, a call can be passed to the scheduler as a `Requester`. */
  readonly client: string;
  readonly #pipeline: Pipeline;
  readonly #caller: CallAuthorization;
  readonly #memory: CallMemory;
  readonly #leaveConnection: () => void;
  #end: AbortController | null = null;
  #bodyBytes = 0;
  #isWorking = false;
  #isClosed = false;

  constructor(pipeline: Pipeline, arrival: Arrival) {
    this.client = arrival.client;
    this.#pipeline = pipeline;
    this.#caller = new CallAuthorization(pipeline, arrival, () => this.overLimit);
    this.#memory = new CallMemory(pipeline.budget, arrival, this);
    this.#leaveConnection = pipeline.connections.begin(arrival.socket);
  }

  /**
   * @param target the input or the parameters of the request's path, if they can name an instance
   * @throws RegistryError if the caller lacks the right, or the budget has no room
   */
  admit(operation: Operation, lane: CallLane = operation.lane, target?: unknown): void {
    this.#caller.authorize(operation, target);
    if (this.#memory.lane === lane) return;
    this.#memory.enter(lane);
    // A heartbeat may exceed the budget, but not while its token is being verified: nothing would limit how many such
    // calls wait.
    if (this.#caller.identifying && this.#memory.overLimit) throw this.#memory.overLimit;
  }

  /**
   * Runs the work of this call now, or in a later iteration of the event loop if its lane is busy.
   * @param bodyBytes the size of the body that the work has to decode
   */
  begin(work: () => unknown, fail: (thrown: unknown) => void, bodyBytes = 0): void {
    const lane = this.#memory.lane ?? 'request';
    this.#isWorking = true;
    this.#bodyBytes = bodyBytes;
    if (this.#caller.identifying) {
      this.#memory.setWaitingBytes(bodyBytes);
      void this.#caller.identifying
        .finally(() => this.#memory.setWaitingBytes(0))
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
    this.#memory.setWaitingBytes(bodyBytes);
    const resume = () => {
      this.#memory.setWaitingBytes(0);
      // A short write runs even if its client has disconnected, because a process can send its deregistration and exit.
      const isWanted = !this.#isClosed || (isWriteRight(this.#caller.operation?.right) && bodyBytes <= shortBytes);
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
        this.#caller.entry?.endEarly(asRegistryError(thrown).code);
        this.#worked();
        fail(thrown);
      },
    );
  }

  #worked(): void {
    this.#isWorking = false;
    if (this.#isClosed) this.#release();
  }

  /**
   * Runs an operation. Checks the caller's right first, unless `admit` has done that for the same operation.
   * @throws RegistryError
   */
  run<In, Out>(operation: Operation<In, Out>, input: In, freshness?: Freshness): Eventually<Out> {
    const lane = freshness?.longPoll ? 'watch' : operation.lane;
    // A long poll frees the memory that an earlier read of this call reserved, so that other responses need not wait.
    if (lane === 'watch') this.#memory.releaseResponse();
    if (operation !== this.#caller.operation || lane !== this.#memory.lane) this.admit(operation, lane, input);
    if (this.#caller.identifying) return this.#caller.identifying.then(() => this.run(operation, input, freshness));
    const { tokens } = this.#pipeline.services;
    if (this.#caller.identity.hash === undefined || !tokens) return this.#run(operation, input, freshness);
    // A member that was disconnected may not know that a token was deleted, so it catches up first. Calls that work
    // without a leader use the tokens that the member knows.
    const needsLeader = (lane === 'request' || lane === 'watch') && freshness?.consistency !== 'stale';
    return this.#caller.confirmingRefusals(() => {
      const run = () => this.#run(operation, input, freshness);
      const result = needsLeader && !tokens.isUpToDate ? tokens.catchUp().then(run) : run();
      // A read catches up while it runs. If the token has changed by then, the result was filtered by its earlier rights.
      const isRead = lane === 'request' && operation.right === 'read';
      return isRead && result instanceof Promise ? result.finally(() => this.requireValidToken()) : result;
    });
  }

  #run<In, Out>(operation: Operation<In, Out>, input: In, freshness?: Freshness): Eventually<Out> {
    const { services } = this.#pipeline;
    const caller = this.#caller;
    // The token may have expired or been deleted since the headers arrived, so it is checked again.
    const end = caller.endOfToken(operation.onlyRenews?.(input) ?? false, input);
    if (end) throw end;
    const options =
      operation.right === 'write'
        ? this.#prepareWrite(operation, input)
        : this.#prepareOther(operation, input, freshness);
    if (caller.entry) return this.#runAudited(caller.entry, operation, input, options);
    const result = operation.run(services, input, options, caller);
    return options.longPoll ? caller.unlessTokenEnded(result) : result;
  }

  /** This is a separate method, so that a call without an audit allocates no closure. */
  #runAudited<In, Out>(
    entry: PendingEntry,
    operation: Operation<In, Out>,
    input: In,
    options: ServedOptions,
  ): Promise<Out> {
    return entry.run(input, () => operation.run(this.#pipeline.services, input, options, this.#caller));
  }

  /** Checks that the caller may change what the input names, and counts the memory of the input. */
  #prepareWrite<In>(operation: Operation<In>, input: In): ServedOptions {
    const refusal = this.#caller.refusalToChange(input);
    if (refusal) throw refusal;
    this.#memory.keep(memoryOfBody(input) + (operation.workBytes?.(input) ?? 0));
    return buildWriteOptions(operation, this.#caller, this.#memory, nameIn(input));
  }

  #prepareOther<In>(operation: Operation<In>, input: In, freshness: Freshness | undefined): ServedOptions {
    const keptBytes = this.#bodyBytes + (operation.workBytes?.(input) ?? 0);
    if (keptBytes > 0) this.#memory.keep(keptBytes);
    if (operation.right === 'read') return buildReadOptions(operation, this.#caller, this.#memory, this, freshness);
    if (operation.right === 'write-keys') return buildKeyWriteOptions(operation, this.#caller, this.#memory);
    return buildPlainOptions(this.#caller);
  }

  /** This signal is aborted when the call is closed, its token expires or is deleted, or the server begins to stop. */
  get signal(): AbortSignal {
    if (!this.#end) {
      this.#end = new AbortController();
      if (this.#isClosed || this.#pipeline.isClosing) this.#end.abort();
      else this.#pipeline.waiting.add(this.#end, this.#caller.canEnd ? () => this.#caller.endOfToken() : null);
    }
    return this.#end.signal;
  }

  /** The error that a stream sends to its client after `signal` has ended the stream. */
  get endReason(): RegistryError {
    return this.signal.reason instanceof RegistryError ? this.signal.reason : stopping();
  }

  /**
   * Returns a function that throws `service_unavailable` if the call is closed. Long work calls it between slices, so
   * that it stops when nobody needs the result. Most calls never ask for the function, and do not allocate it.
   */
  get check(): () => void {
    return () => {
      if (this.#isClosed) throw new RegistryError('service_unavailable', 'The client is gone.');
    };
  }

  /** Converts anything thrown into the error that the client gets. Logs the details of an unexpected error. */
  explain(thrown: unknown): RegistryError {
    const error = asRegistryError(thrown);
    // An admin request can fail before its operation runs, for example because its body is too long.
    this.#caller.failEntry(error.code);
    if (error.code === 'internal_error') {
      const facts = { requestId: this.arrival.requestId, err: thrown };
      this.#pipeline.services.logger.error(facts, 'a request failed with an unexpected error');
    }
    return error;
  }

  /** @param outcome what the metrics and the log record; omit it if another call takes over the request */
  close(outcome?: { readonly endpoint: string; readonly method: string; readonly status: number }): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const { services, connections, waiting, protocol } = this.#pipeline;
    this.#leaveConnection();
    this.#memory.setWaitingBytes(0);
    if (this.#end) waiting.delete(this.#end);
    this.#end?.abort();
    // Work that is still running keeps its place in the budget. Otherwise clients could start unlimited work by
    // disconnecting.
    if (!this.#isWorking) this.#release();
    if (!outcome) return;
    const { endpoint, method, status } = outcome;
    const { socket, requestId, arrivedMs } = this.arrival;
    if (services.passTokenOn && this.#memory.lane === 'heartbeat' && status < 400) connections.hasHeartbeats(socket);
    const durationMs = arrivedMs === undefined ? 0 : performance.now() - arrivedMs;
    // The alert for rejected tokens counts the responses with this status.
    const isExpectedRefusal = this.#caller.isIntroduction && isUnauthorizedStatus(status);
    if (!isExpectedRefusal) services.metrics?.served(protocol, endpoint, method, status, durationMs / 1_000);
    if (!services.logger.isLevelEnabled('debug')) return;
    services.logger.debug({ requestId, method, endpoint, status, durationMs: Math.round(durationMs) }, 'answered');
  }

  #release(): void {
    // The client can disconnect before its admin operation runs.
    this.#caller.failEntry('service_unavailable');
    this.#memory.release();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isOver(): boolean {
    return this.#isClosed && !this.#isWorking;
  }

  get limits(): ApiLimits {
    return this.#pipeline.services.limits;
  }

  // The protocols reach the authorization and the memory only through the following members, which those classes explain.

  get arrival(): Arrival {
    return this.#caller.arrival;
  }

  get identity(): Identity {
    return this.#caller.identity;
  }

  get logger(): Pipeline['services']['logger'] {
    return this.#pipeline.services.logger;
  }

  get source(): Source {
    return this.#caller.source;
  }

  /** Tells the audit what a request is about, in case its operation is refused before it gets its input. */
  nameTarget(name: string | undefined): void {
    this.#caller.entry?.noteName(name);
  }

  presentToken(token: string): void {
    this.#caller.presentToken(token);
  }

  requireValidToken(): void {
    this.#caller.requireValidToken();
  }

  confirmRights(): Promise<void> {
    return this.#caller.confirmRights();
  }

  get overLimit(): RegistryError | undefined {
    return this.#memory.overLimit;
  }

  setWaitingBytes(bytes: number): void {
    this.#memory.setWaitingBytes(bytes);
  }

  setWaitingResponse(bytes: number | null, isStream?: boolean): void {
    this.#memory.setWaitingResponse(bytes, isStream);
  }
}
