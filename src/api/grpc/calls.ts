import type { MethodDefinition, sendUnaryData } from '@grpc/grpc-js';
import { status as grpcStatus } from '@grpc/grpc-js';
import type { SharedLimit } from '../../base/runtime/shared-limit.ts';
import { RegistryError } from '../../model/errors.ts';
import { maxServices } from '../../model/queries/query-schemas.ts';
import type { ServedOptions } from '../../model/service.ts';
import { toTrailer } from '../../wire/error-detail.ts';
import type { FilterMessage } from '../../wire/query-messages.ts';
import { bearerToken, type WriteGuard } from '../access.ts';
import { memoryOfBody } from '../admission/body-memory.ts';
import type { Account, AdmissionGate, RequestKind } from '../admission/budget.ts';
import type { Connections } from '../admission/connections.ts';
import type { HeldMemory } from '../admission/held-memory.ts';
import type { ApiLimits, ApiOptions } from '../api-options.ts';
import type { Closing } from '../closing.ts';
import { asRegistryError, statusOf } from '../error-table.ts';
import { longBytes, ResponseRoom } from '../long-responses.ts';
import { idempotencyKeyHeader, requestIdFrom, requestIdHeader } from '../request-id.ts';
import { turnToBegin, turnToSearch, turnToSend } from '../request-turns.ts';
import { inTermsOfMessages, withShortField } from './field-names.ts';
import type { CallClient, ServerCall } from './protocol/server-call.ts';

/** What every call passes through. */
export interface CallContext extends ApiOptions {
  readonly limits: ApiLimits;
  readonly heldMemory: HeldMemory;
  readonly gate: AdmissionGate;
  /** Calls that are open at once, of all methods, whatever they do. */
  readonly calls: SharedLimit;
  /** Throws `unauthorized` unless the header allows to write. */
  readonly guard: WriteGuard;
  /** Aborted when the server begins to stop: streams end then. */
  readonly closing: Closing;
  readonly connections: Connections;
}

export interface CallRules<Request = unknown> {
  /** Name of the method, for the metrics. */
  readonly name: string;
  /** As that of a `Route` of REST. */
  readonly admission: RequestKind | null | ((request: Request) => RequestKind | null);
  readonly isWrite?: true;
  /** Whether there is nothing to validate, so that the request need not wait for a turn to begin. */
  readonly isTrivial?: (request: Request) => boolean;
}

/** What a handler may ask of its call beside the message. */
export interface UnaryCall {
  /** Aborted when the client is gone, its time is over, or the server closes. */
  endSignal(): AbortSignal;
  /** Who calls, for limits per client. */
  client(): string;
  /** Waits until the response may take this much memory. */
  reserve(bytes: number): Promise<void>;
  turnToSearch(isInOneService?: boolean): Promise<void>;
  /** Waits until the response may be encoded. @returns nothing if it may be encoded at once */
  turnToSend(): Promise<void> | undefined;
  isGone(): boolean;
}

/** Ends work whose result nobody waits for. @throws RegistryError `service_unavailable` */
export function checkPresent(call: UnaryCall): void {
  if (call.isGone()) throw new RegistryError('service_unavailable', 'The client is gone.');
}

/** A request that was refused before its message could be made, and why. */
export class Undecodable {
  readonly error: RegistryError;

  constructor(error: RegistryError) {
    this.error = error;
  }
}

/**
 * Passes requests that cannot be decoded or are too long to the handler, so that the error has a code and a field. The
 * library would report an internal error, or only a text.
 * @param check throws a RegistryError for a message that must not be decoded
 */
export function tolerant<Request, Response>(
  method: MethodDefinition<Request, Response>,
  limitBytes: number,
  check: (bytes: Buffer) => void = () => {},
): MethodDefinition<Request | Undecodable, Response> {
  return {
    ...method,
    requestSerialize: method.requestSerialize as (request: Request | Undecodable) => Buffer,
    requestDeserialize(bytes) {
      if (bytes.length > limitBytes) return new Undecodable(tooLong(bytes.length, limitBytes));
      try {
        check(bytes);
        const request = method.requestDeserialize(bytes);
        refuseLongLists(request as RequestWithLists);
        return request;
      } catch (error) {
        if (error instanceof RegistryError) return new Undecodable(error);
        const reason = error instanceof Error ? error.message : String(error);
        return new Undecodable(
          new RegistryError('validation_error', `The request is not a message of its type: ${reason}.`),
        );
      }
    },
  };
}

interface RequestWithLists {
  readonly filter?: FilterMessage | undefined;
  /** Of changes. */
  readonly types?: readonly unknown[] | undefined;
}

/**
 * Before the request waits for its turn: many short texts take ten times the memory of their message. An error that repeated
 * 60,000 types took 0.4 s.
 */
function refuseLongLists({ filter = {}, types = [] }: RequestWithLists): void {
  const { tags = [], services = [], metadata = {} } = filter;
  if (Math.max(types.length, tags.length, services.length, Object.keys(metadata).length) <= maxServices) return;
  throw new RegistryError('invalid_parameter', `Use at most ${maxServices} values of one kind in a filter.`, {
    field: types.length > maxServices ? 'types' : 'filter',
  });
}

export function tooLong(sizeBytes: number, limit_bytes: number): RegistryError {
  return new RegistryError(
    'payload_too_large',
    `The message has ${sizeBytes} bytes; at most ${limit_bytes} are taken.`,
    { details: { limit_bytes } },
  );
}

/** @throws RegistryError `validation_error` or `payload_too_large` */
export function decoded<Request>(request: Request | Undecodable): Request {
  if (request instanceof Undecodable) throw request.error;
  return request;
}

/** What a call says about itself beside its message. To be called when the message has arrived. */
export function callOptionsOf(call: CallWithHeaders, deadlineMs: number, passTokenOn: boolean): ServedOptions {
  return {
    arrivedMs: call.arrivedMs,
    client: call.client.name,
    requestId: requestIdFrom(call.header(requestIdHeader)),
    idempotencyKey: call.header(idempotencyKeyHeader) || undefined,
    authToken: passTokenOn ? (bearerToken(call.header('authorization')) ?? undefined) : undefined,
    // A deadline that has passed is left to the registry to fail by: it alone knows whether something happened.
    timeoutMs: Number.isFinite(deadlineMs) ? Math.max(1, deadlineMs - Date.now()) : undefined,
  };
}

interface CallWithHeaders {
  /** Absent for streams, whose messages arrive later. */
  readonly arrivedMs?: number;
  readonly client: CallClient;
  header(name: string): string | undefined;
}

/** Makes the handler of a call with one request and one response. */
export function unary<Request, Response>(
  context: CallContext,
  rules: CallRules<Request>,
  respond: (request: Request, options: ServedOptions, call: UnaryCall) => Promise<Response>,
): (call: ServerCall<Request | Undecodable>, callback: sendUnaryData<Response>) => void {
  return (call, callback) => {
    const options = callOptionsOf(call, call.getDeadline(), context.passTokenOn);
    let account: Account | undefined;
    const end = () => account?.close();
    const endOfCall = new EndOfCall(call, context.closing);
    const begin = () => {
      const request = decoded(call.takeRequest());
      const admission = typeof rules.admission === 'function' ? rules.admission(request) : rules.admission;
      account = context.gate.enter(admission, call.client.name, call.requestBytes);
      if (rules.isWrite) account.keep(memoryOfBody(request));
      const overLimit = call.overLimit ?? account.overLimit;
      if (overLimit) return respond(request, { ...options, overLimit }, endOfCall);
      if (!account.hasPlace) call.once('cancelled', () => account?.abandon());
      if (rules.isTrivial?.(request)) return respond(request, options, endOfCall);
      return turnToBegin(admission, call.client.name).then(() => {
        // Thousands can be cancelled while they wait, and later requests from their address wait behind them.
        if (!rules.isWrite) checkPresent(endOfCall);
        return respond(request, options, endOfCall);
      });
    };
    const succeed = (response: Response) => {
      endOfCall.forget();
      context.metrics?.grpcServed(rules.name, grpcStatus.OK);
      const fields = [{ name: requestIdHeader, value: options.requestId ?? '' }];
      if (call.sendMessage(response)) call.sendStatus({ code: grpcStatus.OK, details: '', fields });
      whenRead(context, call, call.responseBytes, end);
    };
    const fail = (thrown: unknown) => {
      endOfCall.forget();
      callback(failure(context, rules.name, thrown, options.requestId ?? ''));
      whenRead(context, call, 0, end);
    };
    try {
      begin().then(succeed, fail);
    } catch (thrown) {
      // Not at once: the frames that have arrived with this one may cancel the call.
      queueMicrotask(() => fail(thrown));
    }
  };
}

/**
 * Calls `done` when the client has read the response to the end or is gone; a client that does not read is cut off.
 * @param bytes of the response
 */
function whenRead(context: CallContext, call: ServerCall, bytes: number, done: () => void): void {
  if (call.cancelled) {
    done();
    return;
  }
  const response = context.heldMemory.hold(bytes, () => call.client.socket);
  // Emitted at the end of every call, however it ends.
  call.once('cancelled', () => {
    response.release();
    done();
  });
}

const atOnce = Promise.resolve();

/** Listens for the end of a call only once somebody wants to know of it. */
class EndOfCall implements UnaryCall {
  readonly #call: ServerCall;
  readonly #closing: Closing;
  #end: AbortController | null = null;
  #room: ResponseRoom | null = null;
  #abort: (() => void) | null = null;
  /** It has not waited since its turn to search, so the time of its response counts in that turn. */
  #hasTurn = false;

  constructor(call: ServerCall, closing: Closing) {
    this.#call = call;
    this.#closing = closing;
  }

  endSignal(): AbortSignal {
    if (this.#end) return this.#end.signal;
    const end = new AbortController();
    this.#end = end;
    this.#abort = () => end.abort();
    this.#call.on('cancelled', this.#abort);
    this.#closing.listen(this.#abort);
    if (this.#call.cancelled || this.#closing.aborted) this.#abort();
    return this.#end.signal;
  }

  client(): string {
    return this.#call.client.name;
  }

  reserve(bytes: number): Promise<void> {
    if (bytes < longBytes && !this.#room) return atOnce;
    this.#hasTurn = false;
    this.#room ??= new ResponseRoom(this.client());
    return this.#room.reserve(bytes);
  }

  turnToSearch(isInOneService?: boolean): Promise<void> {
    this.#hasTurn = true;
    return turnToSearch(this.client(), isInOneService);
  }

  turnToSend(): Promise<void> | undefined {
    return this.#hasTurn ? undefined : turnToSend(this.client());
  }

  isGone(): boolean {
    return this.#call.cancelled;
  }

  forget(): void {
    this.#room?.release();
    if (!this.#abort) return;
    this.#call.off('cancelled', this.#abort);
    this.#closing.forget(this.#abort);
  }
}

/** Counts and logs an error, and says how a call ends with it. */
export function failure(context: CallContext, method: string, thrown: unknown, requestId: string) {
  const error = withShortField(inTermsOfMessages(asRegistryError(thrown)));
  if (error.code === 'internal_error') context.logger.error({ err: thrown, requestId, method }, 'a call failed inside');
  const code = statusOf(error).grpc;
  context.metrics?.grpcServed(method, code);
  return { code, details: error.message, metadata: toTrailer(error, code, requestId) };
}
