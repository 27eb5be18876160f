import { Duplex } from 'node:stream';
import { status as grpcStatus, type Metadata } from '@grpc/grpc-js';
import { memoryOfBody } from '../../admission/body-memory.ts';
import { receiveTurns } from '../../receive-turns.ts';
import { stuckMs } from '../../stopping.ts';
import type { CallClient, ServerCall } from './server-call.ts';
import { type CallStatus, statusOf } from './status.ts';

/**
 * A call with a stream of requests or responses. It has the interface of `ServerReadableStream`, `ServerWritableStream`
 * and `ServerDuplexStream` of `grpc-js`: `cancelled` is emitted when it is over, and an `error` event ends it with a status.
 */
export class StreamingCall<Request, Response> extends Duplex {
  readonly #call: ServerCall<Request>;
  /** Of a method that takes a single message. */
  readonly request: Request;
  cancelled = false;
  #status: CallStatus = { code: grpcStatus.OK, details: '' };
  /** The handler waits for the next message. */
  isReading = false;
  /** Estimated memory of the last message that was received. */
  #lastBytes = 0;
  #written: (() => void) | null = null;
  #stuck: NodeJS.Timeout | undefined;
  /** Waits in `next`. */
  #take: ((message: unknown) => void) | null = null;

  constructor(call: ServerCall<Request>) {
    // Each message that waits here can be long.
    super({ objectMode: true, readableHighWaterMark: 1, writableHighWaterMark: 2 });
    this.#call = call;
    this.request = call.request;
    this.on('error', (error) => {
      this.#status = statusOf(error);
      this.end();
      // The status waits behind what the client has not read. The other calls of its connection must not suffer for that.
      if (!this.cancelled) this.#stuck ??= setTimeout(() => call.reset(), stuckMs).unref();
    });
  }

  get client(): CallClient {
    return this.#call.client;
  }

  get requestBytes(): number {
    return this.#call.requestBytes;
  }

  /** Estimated memory of the message that the handler has not taken yet. */
  get waitingBytes(): number {
    return this.readableLength > 0 ? this.#lastBytes : 0;
  }

  get responseBytes(): number {
    return this.#call.responseBytes;
  }

  get metadata(): Metadata {
    return this.#call.metadata;
  }

  header(name: string): string | undefined {
    return this.#call.header(name);
  }

  getPeer(): string {
    return this.#call.getPeer();
  }

  getPath(): string {
    return this.#call.getPath();
  }

  getHost(): string {
    return this.#call.getHost();
  }

  getDeadline(): number {
    return this.#call.getDeadline();
  }

  sendMetadata(metadata: Metadata): void {
    this.#call.sendMetadata(metadata);
  }

  override end(last?: unknown): this {
    // As in `grpc-js`, the argument is the trailer.
    if (last !== undefined) this.#status = { ...this.#status, metadata: last as Metadata };
    return super.end();
  }

  /** @param message `null` when there are no more. To be called while `isReading` */
  receive(message: Request | null): void {
    this.isReading = false;
    if (this.#handOver(message)) return;
    if (message !== null) this.#lastBytes = memoryOfBody(message);
    this.push(message);
  }

  /**
   * Reads the next message without Node's stream, which costs more than a heartbeat. Not to be combined with `read`.
   * Up to `mostMore` that wait behind it come with it, as far as they have at most `mostBytes` together.
   * @returns none when there are no more, or the call is over
   */
  next(mostMore: number, mostBytes: number): Promise<Request[]> {
    return new Promise((resolve) => {
      // At once, so that decoding counts in the time of this turn.
      this.#take = (first) =>
        resolve(first === null ? [] : [first as Request, ...this.#call.takeShortMessages(mostMore, mostBytes)]);
      if (this.cancelled) this.#handOver(null);
      else this._read();
    });
  }

  #handOver(message: Request | null): boolean {
    const take = this.#take;
    this.#take = null;
    take?.(message);
    return take !== null;
  }

  /**
   * As `next`, for `write`.
   * @returns resolves when the client has taken the message or the call is over; `null` if that is so already
   */
  send(message: Response): Promise<void> | null {
    if (this.cancelled || (this.#call.sendMessage(message) && !this.#call.isBlocked)) return null;
    return new Promise((resolve) => {
      if (this.cancelled) return resolve();
      this.once('cancelled', resolve);
      this.#written = () => {
        this.off('cancelled', resolve);
        resolve();
      };
    });
  }

  override _read(): void {
    // Node calls this just before it removes the message that waits. Nothing would count the call again afterwards.
    this.#lastBytes = 0;
    // Each of hundreds of streams can have 13,000 empty messages waiting. Consensus must not wait for all of them.
    receiveTurns.run(this.client.name, () => {
      if (this.cancelled) return;
      this.isReading = true;
      this.#call.takeMessages();
    });
  }

  override _write(message: Response, _encoding: string, written: () => void): void {
    if (!this.#call.sendMessage(message)) return;
    if (this.#call.isBlocked) this.#written = written;
    else written();
  }

  override _final(done: () => void): void {
    done();
    this.#call.sendStatus(this.#status);
  }

  /** The client has taken what was written. */
  drained(): void {
    const written = this.#written;
    this.#written = null;
    written?.();
  }

  over(): void {
    this.cancelled = true;
    clearTimeout(this.#stuck);
    this.emit('cancelled', 'cancelled');
    this.#handOver(null);
    this.destroy();
  }
}
