import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { status as grpcStatus, type Metadata, type MethodDefinition, type sendUnaryData } from '@grpc/grpc-js';
import { errorCode } from '../../../http2/errors.ts';
import type { Field } from '../../../http2/hpack/tables.ts';
import type { RequestHead } from '../../../http2/request-head.ts';
import type { Stream, StreamListener } from '../../../http2/stream.ts';
import { memoryOfBody } from '../../admission/body-memory.ts';
import { receiveTurns } from '../../receive-turns.ts';
import { MessageReader, withPrefix } from './message-reader.ts';
import {
  type CallStatus,
  fieldsOf,
  fieldValue,
  isStatus,
  metadataOf,
  responseHead,
  statusOf,
  timeoutOf,
  trailersOf,
} from './status.ts';
import { StreamingCall } from './streaming-call.ts';

/** The client at the other end of a connection. */
export interface CallClient {
  readonly socket: Socket;
  /** Address and port, as the library `grpc-js` writes them. */
  readonly peer: string;
  /** For limits per client. */
  readonly name: string;
  /** When the packet was read that is being processed. It may have waited for its turn since. */
  readonly readMs: number;
  /** Counts the memory of the call when all that has arrived was processed: most requests are complete then. */
  countLater(call: ServerCall): void;
}

/** Decides whether a call may begin, and counts what it takes. A method that throws a status ends the call with it. */
export interface CallObserver {
  begin(): void;
  /** A message of this length begins. */
  checkLength(length: number): void;
  /** Memory of a request that is not complete, or of a status that the client has not read. */
  hold(bytes: number): void;
  /** The call is over, however it ended. */
  end(): void;
}

/** A method with its handler, as `grpc-js` defines them. */
export interface Method {
  readonly definition: MethodDefinition<unknown, unknown>;
  readonly handler: (call: unknown, respond: sendUnaryData<unknown>) => void;
  readonly observe: (call: ServerCall) => CallObserver;
}

/** Longer messages are not copied to join their prefix, which gets a frame of its own. */
const mostCopiedBytes = 4_000;

/** Of a call that waits for its turn to begin. Under load most calls do, and their number is limited. */
const mostUncountedBytes = 1024;

/** Of an open call, without its headers and messages. */
const bytesPerCall = 3 * 1024;

/** Timers of similar length share a list in Node, which makes them cheap. */
const timerStepMs = 16;
const longestTimerMs = 2 ** 31 - 1;

/**
 * One call. For methods with a single request and response it has the interface of `ServerUnaryCall` of `grpc-js`.
 * It emits `cancelled` when it is over, however it ended.
 */
export class ServerCall<Request = unknown> extends EventEmitter implements StreamListener {
  readonly client: CallClient;
  readonly head: RequestHead;
  /** When its headers were read. */
  readonly arrivedMs: number;
  readonly #stream: Stream;
  readonly #method: Method;
  readonly #observer: CallObserver;
  readonly #reader: MessageReader;
  /** The call is over. */
  cancelled = false;
  request!: Request;
  /** Length of the last message that was sent. */
  responseBytes = 0;
  /** Set by the observer for a call that begins without a place. */
  overLimit: Error | undefined;
  #metadata: Metadata | null = null;
  #requestBytes = 0;
  /** Estimated memory of the only message, while it waits for the end of the request. */
  #decodedBytes = 0;
  #isComplete = false;
  #hasBegun = false;
  /** Content that the client may not replace yet with more. */
  #unconsumedBytes = 0;
  /** Since the memory of the call was counted. */
  #hasTakenMessage = false;
  #hasHead = false;
  #isEnded = false;
  #trailers: readonly Field[] = [];
  #deadlineMs = Number.POSITIVE_INFINITY;
  #timer: NodeJS.Timeout | null = null;
  #streaming: StreamingCall<Request, unknown> | null = null;

  constructor(client: CallClient, stream: Stream, head: RequestHead, method: Method) {
    super();
    this.client = client;
    this.head = head;
    this.arrivedMs = client.readMs;
    this.#stream = stream;
    this.#method = method;
    this.#observer = method.observe(this);
    this.#reader = new MessageReader((length) => this.#observer.checkLength(length), this.header('grpc-encoding'));
    this.#startTimer();
  }

  get metadata(): Metadata {
    this.#metadata ??= metadataOf(this.head.fields);
    return this.#metadata;
  }

  /** Length of the only request message. It is kept as long as the call. */
  get requestBytes(): number {
    return this.#requestBytes;
  }

  /** The call no longer keeps it: a client that does not read keeps its rejected calls open. */
  takeRequest(): Request {
    const { request } = this;
    this.request = undefined as Request;
    return request;
  }

  /** A field of the request's header section. */
  header(name: string): string | undefined {
    return fieldValue(this.head.fields, name);
  }

  getPeer(): string {
    return this.client.peer;
  }

  getPath(): string {
    return this.head.path;
  }

  getHost(): string {
    return this.head.authority ?? '';
  }

  getDeadline(): number {
    return this.#deadlineMs;
  }

  /** Whether a part of the response waits for the client. */
  get isBlocked(): boolean {
    return this.#stream.isBlocked;
  }

  #startTimer(): void {
    const timeoutMs = timeoutOf(this.header('grpc-timeout'));
    if (timeoutMs === null) {
      this.sendStatus({ code: grpcStatus.INTERNAL, details: 'grpc-timeout is invalid.' });
      return;
    }
    if (timeoutMs === Number.POSITIVE_INFINITY) return;
    this.#deadlineMs = Date.now() + timeoutMs;
    if (timeoutMs > longestTimerMs - timerStepMs) return;
    const timerMs = Math.ceil(timeoutMs / timerStepMs) * timerStepMs;
    // Thousands of calls can have the same deadline.
    this.#timer = setTimeout(() => receiveTurns.run(this.client.name, () => this.#deadlinePassed()), timerMs);
  }

  /** Ends the call without a status, and discards what its client has not read. */
  reset(): void {
    this.#stream.reset(errorCode.cancel);
  }

  #deadlinePassed(): void {
    // The status would wait until the client reads.
    if (this.isBlocked) this.reset();
    else this.sendStatus({ code: grpcStatus.DEADLINE_EXCEEDED, details: 'Deadline exceeded' });
  }

  /**
   * Lets the call begin. Until then its client can send no more than the window of a stream.
   * @returns false if it is over already
   */
  begin(): boolean {
    if (this.cancelled || this.#isEnded) return false;
    this.#orStatus(() => {
      this.#observer.begin();
      this.#hasBegun = true;
      if (this.#method.definition.requestStream) this.#handleStream();
      this.takeMessages();
      if (this.#isComplete) this.onEnd();
    });
    return true;
  }

  onData(bytes: Buffer): void {
    if (this.#isEnded) return;
    this.#reader.add(bytes);
    this.#unconsumedBytes += bytes.length;
    if (this.#hasBegun) this.takeMessages();
    else if (this.#reader.waitingBytes > mostUncountedBytes) this.client.countLater(this as ServerCall);
    this.#reader.keep();
  }

  /** Takes the messages that have arrived, as far as the handler wants them. */
  takeMessages(): void {
    this.#orStatus(() => {
      while (!this.#streaming || this.#streaming.isReading) {
        const message = this.#reader.next();
        if (!message) {
          this.#consume();
          if (this.#isComplete) this.#endRequests();
          return;
        }
        this.#hasTakenMessage = true;
        const request = this.#deserialize(message);
        if (this.#streaming) this.#streaming.receive(request);
        else this.#receiveOnly(request, message.length);
      }
    });
    this.client.countLater(this as ServerCall);
  }

  /** Takes the next messages of a stream that have arrived, as far as they have at most `mostBytes` together. */
  takeShortMessages(most: number, mostBytes: number): Request[] {
    const requests: Request[] = [];
    this.#orStatus(() => {
      for (let leftBytes = mostBytes; requests.length < most && this.#reader.hasShortMessage(leftBytes); ) {
        const message = this.#reader.next() as Buffer;
        leftBytes -= message.length;
        requests.push(this.#deserialize(message));
      }
    });
    return requests;
  }

  #endRequests(): void {
    if (this.#reader.waitingBytes > 0)
      throw { code: grpcStatus.INTERNAL, details: 'The last message is not complete.' };
    this.#streaming?.receive(null);
  }

  /** Lets the client send more. */
  #consume(): void {
    const bytes = this.#unconsumedBytes;
    this.#unconsumedBytes = 0;
    if (bytes > 0) this.#stream.consume(bytes);
  }

  #receiveOnly(request: Request, bytes: number): void {
    if (this.#requestBytes > 0) throw { code: grpcStatus.UNIMPLEMENTED, details: 'The method takes one message.' };
    this.#requestBytes = bytes + 1;
    this.request = request;
  }

  countHeld(): void {
    if (this.cancelled) return;
    // Each message has its own time to arrive.
    if (this.#hasTakenMessage) this.#observer.hold(0);
    const isArriving = !this.#streaming && !this.#isComplete;
    const isNew = this.#hasTakenMessage;
    this.#hasTakenMessage = false;
    if (isNew && isArriving) this.#measureRequest();
    if (this.cancelled) return;
    const requestBytes = isArriving ? Math.max(this.#requestBytes, this.#decodedBytes) : 0;
    // A rejected call has no place among the open calls, which allows for the headers of the others.
    const isKept = isArriving || (this.isBlocked && (!this.#hasBegun || this.overLimit));
    const fieldBytes = isKept ? headBytes(this.head) + (this.overLimit ? bytesPerCall : 0) : 0;
    const statusBytes = this.isBlocked ? bytesOf(this.#trailers) : 0;
    const waitingBytes = this.#reader.waitingBytes + (this.#streaming?.waitingBytes ?? 0);
    this.#observer.hold(waitingBytes + requestBytes + fieldBytes + statusBytes);
  }

  /** A decoded message can take 30 times its length. */
  #measureRequest(): void {
    this.#orStatus(() => {
      this.#decodedBytes = memoryOfBody(this.request);
    });
  }

  onEnd(): void {
    this.#isComplete = true;
    if (!this.#hasBegun || this.#isEnded) return;
    if (this.#streaming) {
      this.takeMessages();
      return;
    }
    this.client.countLater(this as ServerCall);
    this.#orStatus(() => {
      this.#endRequests();
      if (this.#requestBytes === 0) throw { code: grpcStatus.UNIMPLEMENTED, details: 'The request has no message.' };
      if (this.#method.definition.responseStream) this.#handleStream();
      else this.#handle(this);
    });
  }

  #handleStream(): void {
    this.#streaming = new StreamingCall(this);
    this.#handle(this.#streaming);
  }

  #handle(call: unknown): void {
    this.#method.handler(call, (error, response, trailer) => {
      if (error) this.sendStatus(statusOf(error, trailer));
      else if (this.sendMessage(response)) {
        this.sendStatus({ code: grpcStatus.OK, details: '', metadata: trailer ?? null });
      }
    });
  }

  onDrain(): void {
    this.#streaming?.drained();
  }

  onClose(): void {
    if (this.cancelled) return;
    const hasStatus = this.#isEnded;
    this.cancelled = true;
    this.#isEnded = true;
    if (this.#streaming) this.#streaming.cancelled = true;
    if (this.#timer) clearTimeout(this.#timer);
    // Thousands of watches end together when their connection is closed. Consensus must not wait for all of them.
    if (hasStatus || !this.#hasBegun) this.#release();
    else receiveTurns.run(this.client.name, () => this.#release());
  }

  #release(): void {
    this.#observer.end();
    this.emit('cancelled', 'cancelled');
    this.#streaming?.over();
  }

  #deserialize(message: Buffer): Request {
    try {
      return this.#method.definition.requestDeserialize(message) as Request;
    } catch {
      throw { code: grpcStatus.INTERNAL, details: 'The request is not a message of its type.' };
    }
  }

  sendMetadata(metadata?: Metadata): void {
    if (this.#hasHead || this.#isEnded) return;
    this.#hasHead = true;
    this.#stream.respond(metadata ? [...responseHead, ...fieldsOf(metadata)] : responseHead);
  }

  /** @returns whether it could be encoded */
  sendMessage(message: unknown): boolean {
    if (this.#isEnded) return false;
    let bytes: Buffer;
    try {
      bytes = this.#method.definition.responseSerialize(message);
    } catch {
      this.sendStatus({ code: grpcStatus.INTERNAL, details: 'The response cannot be encoded.' });
      return false;
    }
    this.responseBytes = bytes.length;
    this.sendMetadata();
    if (bytes.length <= mostCopiedBytes) this.#stream.write(withPrefix(bytes));
    else {
      this.#stream.write(withPrefix(bytes.subarray(0, 0), bytes.length));
      this.#stream.write(bytes);
    }
    return true;
  }

  /** Ends the call. */
  sendStatus(status: CallStatus): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    const trailers = trailersOf(status);
    if (this.#hasHead) this.#stream.end(trailers);
    else this.#stream.respond([...responseHead, ...trailers], true);
    if (!this.isBlocked) return;
    this.#trailers = trailers;
    this.client.countLater(this as ServerCall);
  }

  #orStatus(work: () => void): void {
    try {
      work();
    } catch (thrown) {
      // The text of other errors is not for clients.
      this.sendStatus(isStatus(thrown) ? thrown : { code: grpcStatus.UNKNOWN, details: 'Unknown error' });
    }
  }
}

/** Memory of a header section, at least. It is kept as long as the call. */
export function headBytes({ path, authority = '', scheme, method, fields }: RequestHead): number {
  const ownBytes = 512 + path.length + authority.length + scheme.length + method.length;
  return ownBytes + bytesOf(fields);
}

function bytesOf(fields: readonly Field[]): number {
  return fields.reduce((bytes, { name, value }) => bytes + name.length + value.length + 64, 0);
}
