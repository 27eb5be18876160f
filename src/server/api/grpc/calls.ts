import { status as grpcStatus, type MethodDefinition, type ServiceDefinition } from '@grpc/grpc-js';
import { andThen, type Eventually } from '../../../shared/base/eventually.ts';
import { toTrailer } from '../../../shared/grpc-messages/error-detail.ts';
import type { FilterMessage } from '../../../shared/grpc-messages/query-messages.ts';
import { maxServices } from '../../../shared/model/queries/query-parameters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { Call } from '../call.ts';
import type { Arrival } from '../call-authorization.ts';
import { statusOf } from '../error-table.ts';
import type { Operation } from '../operations.ts';
import type { Pipeline } from '../pipeline.ts';
import { requestIdFrom, requestIdHeader } from '../request-id.ts';
import { inTermsOfMessages, withShortField } from './field-names.ts';
import { type CallHandler, headBytes, type Method, type ServerCall } from './protocol/server-call.ts';
import { type CallStatus, fieldsOf } from './protocol/status.ts';

/**
 * In a stream, a message of up to this many times the size limit gets an error response, and the stream continues. A
 * longer message ends the stream.
 */
const maxOfLimit = 4;

/** Translates between the messages of a gRPC method and an operation. */
export interface Translation {
  readonly operation: Operation;
  /** The size limit of a request message, if it differs from the limit of the service. */
  readonly limitBytes?: number;
  /** Inspects a message before it is decoded, and throws a RegistryError to refuse it. */
  readonly check?: (message: Buffer) => void;
  /** True if fields such as `name` are at the top of the request, so that errors must not call them `filter.…`. */
  readonly hasNoFilter?: boolean;
  /**
   * Serves the call, which ends with the status OK when this method finishes, or with the error that it throws.
   * @returns the response of a method that has only one
   */
  serve(exchange: Exchange): Eventually<unknown>;
}

/** The translations of one service, by method name. */
export type Translations = Readonly<Record<string, Translation>>;

/**
 * Defines a method with one request and one response.
 * @param respond returns the response message, or its encoded bytes
 */
export function unary<Request>(
  operation: Operation,
  respond: (request: Request, call: Call) => Eventually<object>,
): Translation {
  return { operation, serve: (exchange) => respond(exchange.request(), exchange.call) };
}

/** Defines a method that passes its request unchanged to the operation, and responds with the operation's result. */
export function plain<In>(operation: Operation<In, object>): Translation {
  return unary<In>(operation, (request, call) => call.run(operation, request));
}

/**
 * Returns the methods of a service, each with its HTTP/2 path.
 * @param prefix is put before the method names in the metrics
 */
export function methodsOf(
  pipeline: Pipeline,
  service: ServiceDefinition,
  translations: Translations,
  serviceLimitBytes: number,
  prefix = '',
): [string, Method][] {
  return Object.entries(translations).map(([name, translation]) => {
    const definition = service[name] as MethodDefinition<unknown, unknown>;
    const { path, requestStream, responseStream } = definition;
    const limitBytes = translation.limitBytes ?? serviceLimitBytes;
    const method = { name: prefix + name, definition, translation, limitBytes };
    return [path, { requestStream, responseStream, open: (stream) => new Exchange(pipeline, method, stream) }];
  });
}

interface ServedMethod {
  readonly name: string;
  readonly definition: MethodDefinition<unknown, unknown>;
  readonly translation: Translation;
  readonly limitBytes: number;
}

/** Takes one gRPC call through the steps of a `Call`, and decodes and encodes its messages. */
export class Exchange implements CallHandler {
  readonly call: Call;
  readonly stream: ServerCall;
  readonly #method: ServedMethod;

  constructor(pipeline: Pipeline, method: ServedMethod, stream: ServerCall) {
    this.stream = stream;
    this.#method = method;
    this.call = new Call(pipeline, arrivalOf(stream, !method.definition.requestStream));
  }

  admit(): void {
    try {
      this.call.admit(this.#method.translation.operation);
    } catch (thrown) {
      throw this.#statusOf(thrown);
    }
  }

  checkLength(length: number): void {
    const { limitBytes, definition } = this.#method;
    if (length > limitBytes * (definition.requestStream ? maxOfLimit : 1))
      throw this.#statusOf(tooLong(length, limitBytes));
  }

  serve(): void {
    const { call, stream } = this;
    const succeed = (response: unknown) => {
      if (!this.#method.definition.responseStream) stream.send(this.encode(response as object));
      call.setWaitingResponse(0);
      stream.sendStatus({ code: grpcStatus.OK, fields: [{ name: requestIdHeader, value: call.arrival.requestId }] });
    };
    call.begin(
      () => andThen(this.#method.translation.serve(this), succeed),
      (thrown) => this.fail(thrown),
      stream.requestBytes,
    );
  }

  fail(thrown: unknown): void {
    this.call.setWaitingResponse(0);
    if (!this.stream.isEnded) this.stream.sendStatus(this.#statusOf(thrown));
  }

  close(status: number): void {
    this.call.close({ endpoint: this.#method.name, method: 'gRPC', status });
  }

  /**
   * Decodes the request of a method that takes a single message.
   * @throws RegistryError
   */
  request<Request>(): Request {
    return this.decode(this.stream.takeRequest());
  }

  /** @throws RegistryError `validation_error`, `invalid_parameter` or `payload_too_large` */
  decode<Request>(message: Buffer): Request {
    const { limitBytes, translation, definition } = this.#method;
    if (message.length > limitBytes) throw tooLong(message.length, limitBytes);
    try {
      translation.check?.(message);
      const request = definition.requestDeserialize(message);
      refuseLongLists(request as RequestWithLists);
      return request as Request;
    } catch (error) {
      if (error instanceof RegistryError) throw error;
      const reason = error instanceof Error ? error.message : String(error);
      throw new RegistryError(
        'validation_error',
        `The request is not a valid protobuf message for this method: ${reason}.`,
      );
    }
  }

  /** Decodes a message for `ServerCall.next`, which would report a thrown error as UNKNOWN, without its message. */
  decodeOrError<Request>(message: Buffer): Request | RegistryError {
    try {
      return this.decode(message);
    } catch (error) {
      return error as RegistryError;
    }
  }

  /** @param response a message, or bytes that are already encoded */
  encode(response: object): Uint8Array {
    return response instanceof Uint8Array ? response : this.#method.definition.responseSerialize(response);
  }

  /**
   * Sends a response of a stream. Returns a promise only if the client has yet to read it, and counts its memory until then.
   * @param moreBytes returns the size of other data that stays in memory until then
   */
  sendCounted(response: object, moreBytes = () => 0): Promise<void> | undefined {
    const bytes = this.encode(response);
    const taken = this.stream.send(bytes);
    if (taken) this.call.setWaitingBytes(bytes.length + moreBytes());
    return taken?.then(() => this.call.setWaitingBytes(0));
  }

  #statusOf(thrown: unknown): CallStatus {
    const explained = this.call.explain(thrown);
    const error = withShortField(this.#method.translation.hasNoFilter ? explained : inTermsOfMessages(explained));
    const code = statusOf(error).grpc;
    return { code, details: error.message, fields: fieldsOf(toTrailer(error, code, this.call.arrival.requestId)) };
  }
}

/**
 * @param isOneRequest false for a stream of requests, whose messages arrive later and each get the registry's default
 * timeout instead of the call's deadline
 */
export function arrivalOf(stream: ServerCall, isOneRequest: boolean): Arrival {
  const { socket, name: client, readMs } = stream.client;
  return {
    socket,
    client,
    header: (name) => stream.header(name),
    headerNames: () => stream.head.fields.map(({ name }) => name),
    requestId: requestIdFrom(stream.header(requestIdHeader)),
    arrivedMs: isOneRequest ? readMs : undefined,
    headBytes: headBytes(stream.head),
    deadlineMs: isOneRequest ? stream.deadlineMs : undefined,
  };
}

interface RequestWithLists {
  readonly filter?: FilterMessage | undefined;
  /** The types of changes that a watch or a history query asks for. */
  readonly types?: readonly unknown[] | undefined;
}

/**
 * Refuses filters with very long lists. Many short strings take ten times the memory of their message, and an error
 * that repeats 60,000 types takes 0.4 s to build.
 */
export function refuseLongLists({ filter, types }: RequestWithLists): void {
  if (!filter && !types) return;
  const { tags = [], services = [], metadata = {} } = filter ?? {};
  const typeCount = types?.length ?? 0;
  if (Math.max(typeCount, tags.length, services.length, Object.keys(metadata).length) <= maxServices) return;
  throw new RegistryError('invalid_parameter', `Use at most ${maxServices} values of one kind in a filter.`, {
    field: typeCount > maxServices ? 'types' : 'filter',
  });
}

function tooLong(sizeBytes: number, limit_bytes: number): RegistryError {
  return new RegistryError(
    'payload_too_large',
    `The message has ${sizeBytes} bytes. The limit is ${limit_bytes} bytes.`,
    {
      details: { limit_bytes },
    },
  );
}
