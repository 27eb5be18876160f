import type { Socket } from 'node:net';
import { status as grpcStatus } from '@grpc/grpc-js';
import { returnBuffer } from '../../../base/runtime/response-buffers.ts';
import { processScheduler } from '../../../base/runtime/scheduler.ts';
import { errorCode } from '../../../http2/errors.ts';
import type { Field } from '../../../http2/hpack/tables.ts';
import type { RequestHead } from '../../../http2/request-head.ts';
import type { Stream, StreamListener } from '../../../http2/stream.ts';
import { type Held, stuckMs } from '../../admission/held-memory.ts';
import { receiveInTurn } from '../../admission/socket-turns.ts';
import { MessageReader, withPrefix } from './message-reader.ts';
import { type CallStatus, fieldValue, isStatus, responseHead, timeoutOf, trailersOf } from './status.ts';

/** The client at the other end of a connection. */
export interface CallClient {
  readonly socket: Socket;
  /** For limits per client. */
  readonly name: string;
  /** When the packet was read that is being processed. It may have waited for its turn since. */
  readonly readMs: number;
  /** Counts the memory of the call when all that has arrived was processed: most requests are complete then. */
  countLater(call: ServerCall): void;
  newHeld(): Held;
}

export interface Method {
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  /** Called when the headers of a call have arrived. */
  open(call: ServerCall): CallHandler;
}

/** Serves one call. A method that throws a status ends the call with it. */
export interface CallHandler {
  admit(): void;
  /** A message of this length begins. */
  checkLength(length: number): void;
  /** The only request has arrived. For a stream of requests, this is called at once. */
  serve(): void;
  /** The call is over, however it ended. */
  close(code: number): void;
}

/** Longer messages are not copied to join their prefix, which gets a frame of its own. */
const mostCopiedBytes = 4_000;

/** Of an open call, without its headers and messages. */
const bytesPerCall = 3 * 1024;

/** Timers of similar length share a list in Node, which makes them cheap. */
const timerStepMs = 16;
const longestTimerMs = 2 ** 31 - 1;

/** One gRPC call on a stream of HTTP/2. Its messages are bytes. */
export class ServerCall implements StreamListener {
  readonly client: CallClient;
  readonly head: RequestHead;
  /** On the wall clock. */
  readonly deadlineMs: number | undefined;
  readonly #timeoutMs: number | null;
  readonly #stream: Stream;
  readonly #method: Method;
  readonly #handler: CallHandler;
  readonly #reader: MessageReader;
  /** The only request, until the handler takes it. */
  #request: Buffer | null = null;
  #isRequestCopied = false;
  /** All requests have arrived. */
  #isComplete = false;
  /** The handler waits for the next message of a stream. */
  #take: ((message: Buffer | null) => void) | null = null;
  /** The handler waits until the client has read. */
  #drained: (() => void) | null = null;
  /** Content that the client may not replace yet with more. */
  #unconsumedBytes = 0;
  #held: Held | null = null;
  #hasHead = false;
  /** Of the status that was sent. */
  #code: number | null = null;
  /** Of the only response, and of the status. */
  #responseBytes = 0;
  #longResponse: Uint8Array | null = null;
  #isOver = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(client: CallClient, stream: Stream, head: RequestHead, method: Method) {
    this.client = client;
    this.head = head;
    this.#stream = stream;
    this.#method = method;
    this.#timeoutMs = timeoutOf(this.header('grpc-timeout'));
    this.deadlineMs = Number.isFinite(this.#timeoutMs) ? Date.now() + Number(this.#timeoutMs) : undefined;
    this.#handler = method.open(this);
    this.#reader = new MessageReader((length) => this.#handler.checkLength(length), this.header('grpc-encoding'));
  }

  begin(): void {
    this.#orStatus(() => {
      const timeoutMs = this.#timeoutMs;
      if (timeoutMs === null) throw { code: grpcStatus.INTERNAL, details: 'grpc-timeout is invalid.' };
      this.#handler.admit();
      if (timeoutMs <= longestTimerMs - timerStepMs) {
        const timerMs = Math.ceil(timeoutMs / timerStepMs) * timerStepMs;
        // Thousands of calls can have the same deadline.
        this.#timer = setTimeout(() => receiveInTurn(this.client.socket, () => this.#deadlinePassed()), timerMs);
      }
      if (this.#method.requestStream) this.#handler.serve();
    });
    this.client.countLater(this);
  }

  /** A field of the request's header section. */
  header(name: string): string | undefined {
    return fieldValue(this.head.fields, name);
  }

  /** Whether it has its status, or was cancelled. */
  get isEnded(): boolean {
    return this.#isOver || this.#code !== null;
  }

  /** Length of the only request. */
  get requestBytes(): number {
    return this.#request?.length ?? 0;
  }

  /** The only request. The call no longer keeps it: a client that does not read keeps its rejected calls open. */
  takeRequest(): Buffer {
    const request = this.#request ?? Buffer.alloc(0);
    this.#request = null;
    return request;
  }

  /**
   * Reads the next message of a stream. Up to `mostMore` that wait behind it come with it, as far as they have at most `mostBytes`
   * together.
   * @param decode is called at once, so that its time counts in this turn
   * @returns none when there are no more, or the call is over
   */
  next<T>(decode: (message: Buffer) => T, mostMore = 0, mostBytes = 0): Promise<T[]> {
    if (this.isEnded) return Promise.resolve([]);
    return new Promise((resolve) => {
      const take = (first: Buffer | null) => {
        const requests = first ? [decode(first)] : [];
        for (let left = mostBytes; first && requests.length <= mostMore && this.#reader.hasShortMessage(left); ) {
          const message = this.#reader.next() as Buffer;
          left -= message.length;
          requests.push(decode(message));
        }
        resolve(requests);
      };
      // Each of hundreds of streams can have 13,000 empty messages waiting.
      receiveInTurn(this.client.socket, () => {
        if (this.isEnded) return resolve([]);
        this.#take = take;
        this.#takeMessages();
      });
    });
  }

  /** @returns resolves when the client has taken the message or the call is over; nothing if that is so already */
  send(message: Uint8Array): Promise<void> | undefined {
    if (this.isEnded) return undefined;
    if (!this.#hasHead) this.#stream.respond(responseHead);
    this.#hasHead = true;
    if (message.length <= mostCopiedBytes) this.#stream.write(withPrefix(message));
    else {
      if (!this.#method.responseStream) this.#longResponse = message;
      this.#stream.write(withPrefix(message.subarray(0, 0), message.length));
      this.#stream.write(Buffer.from(message.buffer, message.byteOffset, message.length));
    }
    if (!this.#method.responseStream) this.#responseBytes = message.length;
    if (!this.#method.responseStream || !this.#stream.isBlocked) return undefined;
    return new Promise((resolve) => {
      this.#drained = resolve;
    });
  }

  /** Ends the call. */
  sendStatus(status: CallStatus): void {
    if (this.isEnded) return;
    this.#code = status.code;
    const trailers = trailersOf(status);
    if (this.#hasHead) this.#stream.end(trailers);
    else this.#stream.respond([...responseHead, ...trailers], true);
    if (!this.#stream.isBlocked) return;
    this.#responseBytes += bytesOf(trailers);
    this.client.countLater(this);
    if (!this.#method.responseStream) return;
    // The status waits behind what the client has not read. The other calls of its connection must not suffer for that.
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#stream.reset(errorCode.cancel), stuckMs).unref();
  }

  #deadlinePassed(): void {
    // The status would wait until the client reads.
    if (this.#stream.isBlocked) this.#stream.reset(errorCode.cancel);
    else this.sendStatus({ code: grpcStatus.DEADLINE_EXCEEDED, details: 'Deadline exceeded' });
  }

  onData(bytes: Buffer): void {
    if (this.isEnded) return;
    this.#reader.add(bytes);
    this.#unconsumedBytes += bytes.length;
    this.#takeMessages();
    this.#reader.keep();
  }

  onEnd(): void {
    this.#isComplete = true;
    if (this.isEnded) return;
    this.#takeMessages();
    if (this.isEnded || this.#method.requestStream) return;
    if (this.#request) this.#orStatus(() => this.#handler.serve());
    else this.sendStatus({ code: grpcStatus.UNIMPLEMENTED, details: 'The request has no message.' });
  }

  /** Takes the messages that have arrived, as far as the handler wants them. */
  #takeMessages(): void {
    this.#orStatus(() => {
      while (this.#take || !this.#method.requestStream) {
        const message = this.#reader.next();
        if (!message) return this.#awaitMore();
        // Each message has its own time to arrive.
        this.#held?.set(0);
        if (this.#method.requestStream) this.#handOver(message);
        else if (this.#request) throw { code: grpcStatus.UNIMPLEMENTED, details: 'The method takes one message.' };
        else this.#request = message;
      }
    });
    this.client.countLater(this);
  }

  #awaitMore(): void {
    const bytes = this.#unconsumedBytes;
    this.#unconsumedBytes = 0;
    if (bytes > 0) this.#stream.consume(bytes);
    if (!this.#isComplete) return;
    if (this.#reader.waitingBytes > 0)
      throw { code: grpcStatus.INTERNAL, details: 'The last message is not complete.' };
    this.#handOver(null);
  }

  #handOver(message: Buffer | null): void {
    const take = this.#take;
    take?.(message);
    this.#take = null;
  }

  /** Counts what waits for the client: an incomplete request, or the end of the response. */
  countHeld(): void {
    // A few bytes must not keep all that the socket received.
    if (this.#request && !this.#isRequestCopied) this.#request = Buffer.from(new Uint8Array(this.#request).buffer);
    this.#isRequestCopied ||= this.#request !== null;
    if (this.#isOver) return;
    const isArriving = !this.#method.requestStream && !this.#isComplete;
    const isUnread = this.#code !== null && this.#stream.isBlocked;
    // A call that was refused, and a heartbeat beyond the limits, have no place that allows for them.
    const ownBytes = isArriving || isUnread ? bytesPerCall + headBytes(this.head) + this.requestBytes : 0;
    const bytes = this.#reader.waitingBytes + ownBytes + (isUnread ? this.#responseBytes : 0);
    if (bytes > 0) this.#held ??= this.client.newHeld();
    if (!this.#held) return;
    // `sendStatus` resets such a stream after the same time, which spares its connection.
    this.#held.isStream = isUnread && this.#method.responseStream;
    this.#held.set(bytes);
  }

  onDrain(): void {
    this.#drained?.();
    this.#drained = null;
  }

  onClose(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#longResponse) returnBuffer(this.#longResponse);
    clearTimeout(this.#timer);
    // The timer of a deadline can fire up to a millisecond before the wall clock shows that time.
    const isLate = this.#code === null && (this.deadlineMs ?? Number.POSITIVE_INFINITY) - 1 <= Date.now();
    const release = () => {
      this.#held?.set(0);
      this.#handler.close(this.#code ?? (isLate ? grpcStatus.DEADLINE_EXCEEDED : grpcStatus.CANCELLED));
      this.#handOver(null);
      this.onDrain();
    };
    // Thousands of watches end together when their connection is closed.
    if (this.#code === null) processScheduler.run('release', this.client.name, release);
    else release();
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
