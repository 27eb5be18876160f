import type { Socket } from 'node:net';
import { status as grpcStatus } from '@grpc/grpc-js';
import { maxTimerMs } from '../../../../shared/base/clock.ts';
import { returnBuffer } from '../../../../shared/base/runtime/response-buffers.ts';
import { type Lane, processScheduler } from '../../../../shared/base/runtime/scheduler.ts';
import { errorCode } from '../../../http2/errors.ts';
import type { FieldLine } from '../../../http2/hpack/tables.ts';
import type { RequestHead } from '../../../http2/request-head.ts';
import type { Stream, StreamListener } from '../../../http2/stream.ts';
import { type Held, stuckMs } from '../../admission/held-memory.ts';
import { receiveWhenFree } from '../../admission/socket-queues.ts';
import { MessageReader, withPrefix } from './message-reader.ts';
import { type CallStatus, fieldValue, isStatus, responseHead, timeoutOf, trailersOf } from './status.ts';

/** The client at the other end of a connection. */
export interface CallClient {
  readonly socket: Socket;
  /** The client's address for per-client limits, as `clientOf` returns it. */
  readonly name: string;
  /** When the current packet was read from the socket. The packet may have waited in a queue since then. */
  readonly readMs: number;
  /**
   * Counts the call's memory after the current packet has been processed. Most requests are complete by then, and need
   * no counting.
   */
  countLater(call: ServerCall): void;
  newHeld(): Held;
  /** Makes the client connect to another member, unless its connection also carries other calls than the current one. */
  sendAway(): void;
}

export interface Method {
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  /** Creates the handler of a call, when the call's headers have arrived. */
  open(call: ServerCall): CallHandler;
}

/** Serves one call. If one of these methods throws a gRPC status, the call ends with that status. */
export interface CallHandler {
  admit(): void;
  /** Checks the length of a message before the message itself arrives. */
  checkLength(length: number): void;
  /**
   * Runs the call when its single request has arrived. For a stream of requests, this is called right after `admit`.
   */
  serve(): void;
  /** Cleans up after the call has ended in any way. `code` is the call's gRPC status. */
  close(code: number): void;
}

/**
 * A message up to this size is copied into one buffer with its prefix. For a longer one, the prefix gets its own frame.
 */
const maxCopiedBytes = 4_000;

/** The estimated memory of an open call, without its headers and messages. */
const bytesPerCall = 3 * 1024;

/** Deadlines are rounded up to a multiple of this. Node keeps timers of equal duration in one list, which is cheap. */
const timerStepMs = 16;

/** One gRPC call on an HTTP/2 stream. This class handles messages as bytes, and does not decode them. */
export class ServerCall implements StreamListener {
  readonly client: CallClient;
  readonly head: RequestHead;
  /** The time at which the client stops waiting, by `Date.now()`. */
  readonly deadlineMs: number | undefined;
  readonly #timeoutMs: number | null;
  readonly #stream: Stream;
  readonly #method: Method;
  readonly #handler: CallHandler;
  readonly #reader: MessageReader;
  /** The request of a method that takes a single message, until the handler takes it. */
  #request: Buffer | null = null;
  #isRequestCopied = false;
  /** Whether the client has finished sending. */
  #isComplete = false;
  /** This callback is set while the handler waits for the next message of a stream. */
  #take: ((message: Buffer | null) => void) | null = null;
  /** This callback is set while the handler waits for the client to read. */
  #drained: (() => void) | null = null;
  /** The received bytes that have not been returned to the stream's flow-control window yet. */
  #unconsumedBytes = 0;
  #held: Held | null = null;
  #hasHead = false;
  /** The code of the gRPC status that was sent, or `null` before that. */
  #code: number | null = null;
  /** The size of the single response and of the trailers, which is counted while the client does not read them. */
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
      if (timeoutMs <= maxTimerMs - timerStepMs) {
        const timerMs = Math.ceil(timeoutMs / timerStepMs) * timerStepMs;
        // The timeout is handled in the queue, because thousands of calls can have the same deadline.
        this.#timer = setTimeout(() => receiveWhenFree(this.client.socket, () => this.#deadlinePassed()), timerMs);
      }
      if (this.#method.requestStream) this.#handler.serve();
    });
    this.client.countLater(this);
  }

  /** Returns the value of a request header. */
  header(name: string): string | undefined {
    return fieldValue(this.head.fields, name);
  }

  /** Whether the call's status was sent, or the call was cancelled. */
  get isEnded(): boolean {
    return this.#isOver || this.#code !== null;
  }

  /** The length of the single request, until the handler takes it. */
  get requestBytes(): number {
    return this.#request?.length ?? 0;
  }

  /**
   * Returns the single request and drops the reference to it, because a client that does not read can keep a refused
   * call open for long.
   */
  takeRequest(): Buffer {
    const request = this.#request ?? Buffer.alloc(0);
    this.#request = null;
    return request;
  }

  /**
   * Reads the next message of a stream. Also returns up to `maxMore` messages that have already arrived behind it, as
   * long as those have at most `maxBytes` together.
   * @param decode is called synchronously, so that the scheduler counts its time in this iteration
   * @param lane where the reading waits in the queue; by default, it waits behind the input of the client's sockets
   * @returns an empty list if there are no more messages, or if the call has ended
   */
  next<T>(decode: (message: Buffer) => T, maxMore = 0, maxBytes = 0, lane?: Lane): Promise<T[]> {
    if (this.isEnded) return Promise.resolve([]);
    return new Promise((resolve) => {
      const take = (first: Buffer | null) => {
        const requests = first ? [decode(first)] : [];
        for (let left = maxBytes; first && requests.length <= maxMore && this.#reader.hasShortMessage(left);) {
          const message = this.#reader.next() as Buffer;
          left -= message.length;
          requests.push(decode(message));
        }
        resolve(requests);
      };
      const read = (): void => {
        if (this.isEnded) return void resolve([]);
        this.#take = take;
        this.#takeMessages();
      };
      // Reading waits in the queue, because each of hundreds of streams can have 13,000 empty messages waiting.
      if (lane) processScheduler.run(lane, this.client.name, read);
      else receiveWhenFree(this.client.socket, read);
    });
  }

  /**
   * Sends a message. If the client of a response stream is behind, this returns a promise that resolves when the client
   * has read the message or the call has ended.
   */
  send(message: Uint8Array): Promise<void> | undefined {
    if (this.isEnded) return undefined;
    if (!this.#hasHead) this.#stream.respond(responseHead);
    this.#hasHead = true;
    if (message.length <= maxCopiedBytes) this.#stream.write(withPrefix(message));
    else {
      if (!this.#method.responseStream) this.#longResponse = message;
      this.#stream.write(withPrefix(message.subarray(0, 0), message.length));
      this.#stream.write(Buffer.from(message.buffer, message.byteOffset, message.length));
    }
    if (!this.#method.responseStream) this.#responseBytes = message.length;
    return this.#untilRead();
  }

  /** Works like `send` for a message of a response stream that consists of parts. Long parts are not copied. */
  sendParts(parts: readonly Uint8Array[]): Promise<void> | undefined {
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    if (length <= maxCopiedBytes) return this.send(Buffer.concat(parts, length));
    if (this.isEnded) return undefined;
    if (!this.#hasHead) this.#stream.respond(responseHead);
    this.#hasHead = true;
    this.#stream.write(withPrefix(new Uint8Array(), length));
    for (const part of parts) this.#stream.write(Buffer.from(part.buffer, part.byteOffset, part.length));
    return this.#untilRead();
  }

  #untilRead(): Promise<void> | undefined {
    if (!this.#method.responseStream || !this.#stream.isBlocked) return undefined;
    return new Promise((resolve) => {
      this.#drained = resolve;
    });
  }

  /** Ends the call with this status, unless it has already ended. */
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
    // The status is queued behind output that the client has not read. If it stays there, only this stream is reset, so
    // that the other calls of the connection survive.
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#stream.reset(errorCode.cancel), stuckMs).unref();
  }

  #deadlinePassed(): void {
    // A blocked stream is reset, because a status would be queued until the client reads.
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

  /**
   * Passes on the complete messages. For a stream of requests, it does so only while the handler waits for a message.
   */
  #takeMessages(): void {
    this.#orStatus(() => {
      while (this.#take || !this.#method.requestStream) {
        const message = this.#reader.next();
        if (!message) return this.#awaitMore();
        // The timeout for receiving starts again for each message.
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

  /** Counts the memory that waits for the client: an incomplete request, or the unread end of the response. */
  countHeld(): void {
    // The request is copied, so that a few bytes do not keep the socket's whole packet in memory.
    if (this.#request && !this.#isRequestCopied) this.#request = Buffer.from(new Uint8Array(this.#request).buffer);
    this.#isRequestCopied ||= this.#request !== null;
    if (this.#isOver) return;
    const isArriving = !this.#method.requestStream && !this.#isComplete;
    const isUnread = this.#code !== null && this.#stream.isBlocked;
    // The call's own memory is counted here too, because the budget does not cover refused calls or heartbeats beyond
    // its limit.
    const ownBytes = isArriving || isUnread ? bytesPerCall + headBytes(this.head) + this.requestBytes : 0;
    const bytes = this.#reader.waitingBytes + ownBytes + (isUnread ? this.#responseBytes : 0);
    if (bytes > 0) this.#held ??= this.client.newHeld();
    if (!this.#held) return;
    // An unread response stream is exempt from the timeout that closes the connection, because `sendStatus` resets only
    // the stream after the same time.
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
    // Cancelled calls are released over several iterations, because thousands of watches end together when their connection
    // closes.
    if (this.#code === null) processScheduler.run('release', this.client.name, release);
    else release();
  }

  #orStatus(work: () => void): void {
    try {
      work();
    } catch (thrown) {
      // The message of an unexpected error is not shown to the client.
      this.sendStatus(isStatus(thrown) ? thrown : { code: grpcStatus.UNKNOWN, details: 'Unknown error' });
    }
  }
}

/** Estimates the least memory that a request's headers take. They stay in memory as long as the call. */
export function headBytes({ path, authority = '', scheme, method, fields }: RequestHead): number {
  const ownBytes = 512 + path.length + authority.length + scheme.length + method.length;
  return ownBytes + bytesOf(fields);
}

function bytesOf(fields: readonly FieldLine[]): number {
  return fields.reduce((bytes, { name, value }) => bytes + name.length + value.length + 64, 0);
}
