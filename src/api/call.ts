import type { Socket } from 'node:net';
import { andThen, type Eventually } from '../base/eventually.ts';
import { processScheduler } from '../base/runtime/scheduler.ts';
import { environmentsOf } from '../model/access/write-rights.ts';
import { RegistryError } from '../model/errors.ts';
import type { Consistency, LongPoll, ServedOptions, Source } from '../model/service.ts';
import { isWriteRight } from './access/access.ts';
import { callerOf, PendingEntry } from './access/audit-trail.ts';
import type { Caller } from './access/credentials.ts';
import { nodeLimitFor, parseIdempotencyKey, senderOf, tokenToPassOn } from './access/forwarded-headers.ts';
import { nameIn } from './access/grants.ts';
import { actorOf, type Identity } from './access/identity.ts';
import { visibilityOf } from './access/token-visibility.ts';
import { memoryOfBody } from './admission/body-memory.ts';
import { type CallLane, longBytes, type Ticket } from './admission/budget.ts';
import type { Held } from './admission/held-memory.ts';
import type { ApiLimits } from './api-options.ts';
import { asRegistryError } from './error-table.ts';
import { noteRefusedHeartbeat } from './heartbeats.ts';
import type { Permissions } from './operation-context.ts';
import { type Operation, operations } from './operations.ts';
import type { Pipeline } from './pipeline.ts';
import { stopping } from './stopping.ts';

/**
 * The size up to which a request body counts as short. Short heartbeats are parsed at once. Longer bodies wait for
 * their turn, because parsing 1 MiB can take 50 ms.
 */
const shortBytes = 4 * 1024;

/** What a protocol knows of a request before it reads the body. */
export interface Arrival extends Caller {
  readonly socket: Socket;
  /** The client's address for per-client limits, as `clientOf` returns it. */
  readonly client: string;
  readonly requestId: string;
  /** When the request was read from its socket, by `performance.now()`. A stream of requests has no such time. */
  readonly arrivedMs: number | undefined;
  /** The estimated memory of the request's URL and headers. */
  readonly headBytes: number;
  /** The time at which the client stops waiting, by `Date.now()`. */
  readonly deadlineMs?: number | undefined;
}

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
 */
export class Call implements Permissions {
  /** Only `presentToken` replaces the arrival. */
  arrival: Arrival;
  /**
   * A copy of `arrival.client`. With this field and `check`, a call can be passed to the scheduler as a `Requester`.
   */
  readonly client: string;
  readonly #pipeline: Pipeline;
  readonly #leaveConnection: () => void;
  #operation: Operation | null = null;
  /** Who calls. The identity is set before its rights are checked, so that a rejection can name it. */
  #identity: Identity;
  /** Only a call of an audited operation has an entry in the audit. */
  #entry: PendingEntry | undefined;
  /**
   * This promise is pending while the caller's token is being verified. If the caller lacks the right, the rejected
   * promise stays here, so that the call cannot run.
   */
  #identifying: Promise<void> | null = null;
  #isRejected = false;
  #ticket: Ticket | null = null;
  #held: Held | null = null;
  #end: AbortController | null = null;
  /** The memory that the budget counts for the response, or for its current part. */
  #responseBytes = 0;
  #endResponse: (() => void) | null = null;
  #bodyBytes = 0;
  #isWorking = false;
  #isClosed = false;

  constructor(pipeline: Pipeline, arrival: Arrival) {
    this.#pipeline = pipeline;
    this.arrival = arrival;
    this.client = arrival.client;
    this.#identity = pipeline.services.access.anonymous;
    this.#leaveConnection = pipeline.connections.begin(arrival.socket);
  }

  /** Uses a token from a message in place of the `Authorization` header, from the next operation on. */
  presentToken(token: string): void {
    const { arrival } = this;
    this.arrival = {
      ...arrival,
      header: (name) => (name === 'authorization' ? `Bearer ${token}` : arrival.header(name)),
    };
  }

  /**
   * @param target the input or the parameters of the request's path, if they can name an instance
   * @throws RegistryError if the caller lacks the right, or the budget has no room
   */
  admit(operation: Operation, lane: CallLane = operation.lane, target?: unknown): void {
    const { services, budget } = this.#pipeline;
    this.#operation = operation;
    this.#entry = operation.audit && new PendingEntry(this.#pipeline.trail, operation.audit, this);
    try {
      const identity = services.access.identify(operation.right, this.arrival);
      if (identity instanceof Promise) this.#awaitIdentity(operation, identity, target);
      else this.#identified(operation, identity);
    } catch (error) {
      // The operation is cleared, so that `run` does not treat it as admitted.
      const rejection = this.#rejected(error as RegistryError, target);
      this.#operation = null;
      throw rejection;
    }
    if (this.#ticket?.lane === lane) return;
    this.#ticket?.close();
    this.#ticket = budget.enter(lane, this.client, this.#ticket?.keptBytes ?? this.arrival.headBytes);
    // A heartbeat may exceed the budget, but not while its token is being verified: nothing would limit how many such
    // calls wait.
    if (this.#identifying && this.#ticket.overLimit) throw this.#ticket.overLimit;
  }

  #awaitIdentity(operation: Operation, identity: Promise<Identity>, target: unknown): void {
    this.#identifying = identity
      .then((found) => this.#identified(operation, found))
      .catch((error: RegistryError) => Promise.reject(this.#rejected(error, target)));
    // The client can disconnect before `begin` awaits the promise. That must not cause an unhandled rejection.
    this.#identifying.catch(() => {});
  }

  #identified({ right, lane, onlyRenews, forLimitedReaders }: Operation, identity: Identity): void {
    const { services, connections } = this.#pipeline;
    this.#identity = identity;
    services.access.authorize(right, identity, this.arrival, onlyRenews !== undefined, forLimitedReaders);
    this.#identifying = null;
    // A gateway learns only from the member's response whether the client may write.
    if (lane === 'heartbeat' && !services.passTokenOn) connections.hasHeartbeats(this.arrival.socket);
  }

  get limits(): ApiLimits {
    return this.#pipeline.services.limits;
  }

  /** The error that says why the budget has no room for this heartbeat, or `undefined` if it has room. */
  get overLimit(): RegistryError | undefined {
    return this.#ticket?.overLimit;
  }

  /**
   * Runs the work of this call now, or in a later turn of the event loop if its lane is busy.
   * @param bodyBytes the size of the body that the work has to decode
   */
  begin(work: () => unknown, fail: (thrown: unknown) => void, bodyBytes = 0): void {
    const lane = this.#ticket?.lane ?? 'request';
    this.#isWorking = true;
    this.#bodyBytes = bodyBytes;
    if (this.#identifying) {
      this.setWaitingBytes(bodyBytes);
      void this.#identifying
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
      const isWanted = !this.#isClosed || (isWriteRight(this.#operation?.right) && bodyBytes <= shortBytes);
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
        this.#entry?.endEarly(asRegistryError(thrown).code);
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
    if (lane === 'watch') this.#endResponse?.();
    if (operation !== this.#operation || lane !== this.#ticket?.lane) this.admit(operation, lane, input);
    if (this.#identifying) return this.#identifying.then(() => this.run(operation, input, freshness));
    const { tokens } = this.#pipeline.services;
    // A member that was disconnected may not know that a token was deleted, so it catches up first. Calls that work
    // without a leader use the tokens that the member knows.
    const needsLeader = (lane === 'request' || lane === 'watch') && freshness?.consistency !== 'stale';
    if (this.#identity.hash === undefined || !needsLeader || !tokens || tokens.isUpToDate) {
      return this.#run(operation, input, freshness);
    }
    return tokens.catchUp().then(() => this.#run(operation, input, freshness));
  }

  #run<In, Out>(operation: Operation<In, Out>, input: In, freshness?: Freshness): Eventually<Out> {
    const { services } = this.#pipeline;
    // The token may have expired or been deleted since the headers arrived, so it is checked again.
    const end = this.#endOfToken(operation.onlyRenews?.(input) ?? false, input);
    if (end) throw end;
    if (operation.right !== 'write') {
      const keptBytes = this.#bodyBytes + (operation.workBytes?.(input) ?? 0);
      if (keptBytes > 0) this.#ticket?.keep(keptBytes);
      const options = this.#options(operation, freshness);
      if (this.#entry) return this.#entry.run(input, () => operation.run(services, input, options, this));
      const result = operation.run(services, input, options, this);
      return freshness?.longPoll ? this.#unlessTokenEnded(result) : result;
    }
    const refusal = this.refusalToChange(input);
    if (refusal) throw refusal;
    this.#ticket?.keep(memoryOfBody(input) + (operation.workBytes?.(input) ?? 0));
    const options = this.#options(operation, undefined, nameIn(input));
    if (this.#entry) return this.#entry.run(input, () => operation.run(services, input, options, this));
    return operation.run(services, input, options, this);
  }

  /** A long poll returns the current result when it is aborted. A caller whose token has ended must not get it. */
  #unlessTokenEnded<Out>(result: Eventually<Out>): Eventually<Out> {
    if (!this.#canEnd) return result;
    return andThen(result, (value) => {
      this.requireValidToken();
      return value;
    });
  }

  requireValidToken(): void {
    const end = this.#endOfToken(false);
    if (end) throw end;
  }

  auditing(name: string): ReturnType<Permissions['auditing']> {
    const caller = callerOf(this);
    return (target, error) => void this.#pipeline.trail.add({ name, isRead: false }, { ...caller, target, error });
  }

  optionsFor(service: string, options: ServedOptions): ServedOptions {
    const environments = environmentsOf(this.#identity, service);
    return environments === options.environments ? options : { ...options, environments };
  }

  get identity(): Identity {
    return this.#identity;
  }

  get source(): Source {
    return this.#pipeline.services.access.sourceOf(this.arrival, this.#identity);
  }

  refusalToChange(target: unknown): RegistryError | null {
    const refusal = this.#pipeline.services.access.refusalToChange(this.#identity, target, this.#operation?.subject);
    return refusal && this.#rejected(refusal, target);
  }

  refusalTo(action: string): RegistryError {
    return this.#rejected(this.#pipeline.services.access.refusalTo(action, this.#identity, this.arrival));
  }

  get #canEnd(): boolean {
    return this.#identity.hash !== undefined || this.#identity.expiresAtMs !== null;
  }

  #endOfToken(isRenewal = this.#operation?.onlyRenews !== undefined, target?: unknown): RegistryError | null {
    const end = this.#pipeline.services.access.endOf(this.#identity, isRenewal);
    return end && this.#rejected(end, target);
  }

  /** Counts and logs this call once, however many instances of its batch are refused. */
  #rejected(error: RegistryError, target?: unknown): RegistryError {
    const { services, rejections } = this.#pipeline;
    if (this.#operation) noteRefusedHeartbeat(services, this.#operation, this.client, error, target);
    // A client asks a newly discovered member for its identity before it sends its token. That rejection is expected,
    // so it is not counted.
    const isIntroduction = this.#operation === operations.status && error.details?.node !== undefined;
    this.#entry?.endEarly(asRegistryError(error).code);
    if (this.#isRejected || isIntroduction) return error;
    this.#isRejected = true;
    rejections.add(error, this.arrival, this.#identity.kind === 'anonymous' ? undefined : this.#identity.name);
    if (this.#operation?.lane === 'heartbeat' && error.code === 'unauthorized')
      services.heartbeatRejected?.(this.client);
    return error;
  }

  /**
   * Builds the options for the registry in one literal. Spreading an object and adding fields would take a tenth of the
   * time of a lookup.
   */
  #options({ right, lane }: Operation, freshness?: Freshness, service?: string): ServedOptions {
    const { requestId, arrivedMs, deadlineMs } = this.arrival;
    const longPoll = freshness?.longPoll;
    const isRead = right === 'read';
    const { passTokenOn } = this.#pipeline.services;
    return {
      requestId,
      client: this.client,
      arrivedMs,
      // An expired deadline is passed on as 1 ms, because only the registry knows whether the request had an effect.
      timeoutMs: deadlineMs === undefined ? undefined : Math.max(1, deadlineMs - Date.now()),
      idempotencyKey: isWriteRight(right) ? parseIdempotencyKey(this.arrival) : undefined,
      actor: isWriteRight(right) ? actorOf(this.#identity, this.client) : undefined,
      sender:
        lane === 'heartbeat' || this.#operation === operations.reportCalls
          ? senderOf(this.arrival, this.client)
          : undefined,
      // A gateway passes on the source of heartbeats too, so that the members can tell their senders apart.
      source: right === 'write' && (lane !== 'heartbeat' || passTokenOn) ? this.source : undefined,
      environments: right === 'write' ? environmentsOf(this.#identity, service) : undefined,
      onNode: isWriteRight(right) ? nodeLimitFor(this.#identity, this.arrival) : undefined,
      visibility: isRead ? visibilityOf(this.#identity) : undefined,
      authToken: passTokenOn ? tokenToPassOn(this.arrival) : undefined,
      visibilityRevision: this.#identity.visibilityRevision,
      overLimit: this.#ticket?.overLimit,
      consistency: freshness?.consistency,
      longPoll: longPoll && { after: longPoll.after, waitMs: longPoll.waitMs, signal: this.signal },
      signal: lane === 'watch' ? this.signal : undefined,
      isGone: isRead ? () => this.#isClosed : undefined,
      keep: isRead ? (bytes) => (this.#ticket as Ticket).keep(bytes) : undefined,
      reserve: isRead || right === 'write-keys' ? (bytes) => this.#reserve(bytes) : undefined,
    };
  }

  /**
   * Waits until the budget has room for a response of this size. A response that is sent in parts calls this for each
   * part, which frees the reservation of the previous part.
   */
  #reserve(estimatedBytes: number): Eventually<void> {
    const { responses } = this.#pipeline.budget;
    this.#endResponse?.();
    this.#responseBytes = responses.countedOf(estimatedBytes);
    if (estimatedBytes < longBytes) return;
    return andThen(responses.begin(this.client, this.#responseBytes), (end) => {
      this.#endResponse = end;
      if (this.#isClosed && !this.#isWorking) end();
    });
  }

  /** This signal is aborted when the call is closed, its token expires or is deleted, or the server begins to stop. */
  get signal(): AbortSignal {
    if (!this.#end) {
      this.#end = new AbortController();
      if (this.#isClosed || this.#pipeline.isClosing) this.#end.abort();
      else this.#pipeline.waiting.add(this.#end, this.#canEnd ? () => this.#endOfToken() : null);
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
    if (this.#isClosed) throw new RegistryError('service_unavailable', 'The client is gone.');
  };

  /** Sets how much memory this call keeps while it waits, such as an incomplete request or an unread response. */
  setWaitingBytes(bytes: number): void {
    if (bytes > 0 && !this.#isClosed) this.#held ??= this.#pipeline.budget.held.of(this.arrival.socket);
    this.#held?.set(this.#isClosed ? 0 : bytes);
  }

  /**
   * Call this when the response is built. Its memory then counts as waiting for the client, and no longer against the
   * budget for building responses, so that a slow reader cannot delay other responses.
   * @param bytes the size of the response, or `null` for a streamed response, which has no time limit while the client
   * keeps reading
   * @param isStream whether the response is exempt from the time limit
   */
  setWaitingResponse(bytes: number | null, isStream = bytes === null): void {
    this.#endResponse?.();
    this.setWaitingBytes(0);
    this.setWaitingBytes(bytes ?? this.#responseBytes);
    if (this.#held) this.#held.isStream = isStream;
  }

  /** Converts anything thrown into the error that the client gets. Logs the details of an unexpected error. */
  explain(thrown: unknown): RegistryError {
    const error = asRegistryError(thrown);
    // An admin request can fail before its operation runs, for example because its body is too long.
    this.#failEntry(error.code);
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
    this.setWaitingBytes(0);
    if (this.#end) waiting.delete(this.#end);
    this.#end?.abort();
    // Work that is still running keeps its place in the budget. Otherwise clients could start unlimited work by
    // disconnecting.
    if (!this.#isWorking) this.#release();
    if (!outcome) return;
    const { endpoint, method, status } = outcome;
    const { socket, requestId, arrivedMs } = this.arrival;
    if (services.passTokenOn && this.#ticket?.lane === 'heartbeat' && status < 400) connections.hasHeartbeats(socket);
    const durationMs = arrivedMs === undefined ? 0 : performance.now() - arrivedMs;
    services.metrics?.served(protocol, endpoint, method, status, durationMs / 1_000);
    if (!services.logger.isLevelEnabled('debug')) return;
    services.logger.debug({ requestId, method, endpoint, status, durationMs: Math.round(durationMs) }, 'answered');
  }

  /** Records an admin request that ends before its operation runs. The entry waits until the caller is known. */
  #failEntry(code: RegistryError['code']): void {
    const entry = this.#entry;
    if (entry && this.#identifying) void Promise.allSettled([this.#identifying]).then(() => entry.endEarly(code));
    else entry?.endEarly(code);
  }

  #release(): void {
    // The client can disconnect before its admin operation runs.
    this.#failEntry('service_unavailable');
    this.#endResponse?.();
    this.#ticket?.close();
  }
}
