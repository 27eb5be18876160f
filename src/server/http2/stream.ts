import type { FieldLine } from './hpack/tables.ts';
import type { ReceiveWindow } from './receive-window.ts';

/** Receives the request of one stream after its header section. */
export interface StreamListener {
  /**
   * Receives a part of the request body. The client may send more once `Stream.consume` was called for these bytes.
   * @param bytes a view of a larger buffer. Copy the bytes if you keep them for long.
   */
  onData(bytes: Buffer): void;
  /** Called when the request is complete. */
  onEnd(): void;
  /** Called when all response data that was written so far has moved to the connection's output. */
  onDrain(): void;
  /** Called when both sides have ended the stream, or it was reset. No other call follows. */
  onClose(): void;
}

/** The methods that a stream calls on its connection. */
export interface StreamOwner {
  send(stream: Stream): void;
  consume(stream: Stream, bytes: number): void;
  reset(stream: Stream, errorCode: number): void;
}

/** One request and its response. */
export class Stream {
  readonly id: number;
  readonly #owner: StreamOwner;
  listener: StreamListener | null = null;

  isRemoteEnded = false;
  isClosed = false;
  /** The number of body bytes that `content-length` still announces; `undefined` without that header. */
  contentLeft: number | undefined;
  /** The window is created when the first DATA frame arrives. */
  receiveWindow: ReceiveWindow | null = null;

  sendWindow: number;
  /** `head`, `content` and `trailers` hold the parts of the response that are not sent yet. */
  head: readonly FieldLine[] | null = null;
  readonly content: Buffer[] = [];
  isLocalEnded = false;
  trailers: readonly FieldLine[] | null = null;

  constructor(id: number, sendWindow: number, owner: StreamOwner) {
    this.id = id;
    this.sendWindow = sendWindow;
    this.#owner = owner;
  }

  /** Whether a part of the response waits for the client. */
  get isBlocked(): boolean {
    return this.content.length > 0 || this.head !== null;
  }

  /**
   * Sends the response headers.
   * @param isEnd true if the response has no body
   */
  respond(head: readonly FieldLine[], isEnd = false): void {
    this.head = head;
    this.isLocalEnded = isEnd;
    this.#owner.send(this);
  }

  write(bytes: Buffer): void {
    if (bytes.length === 0) return;
    this.content.push(bytes);
    this.#owner.send(this);
  }

  /** Ends the response. */
  end(trailers: readonly FieldLine[] | null = null): void {
    this.isLocalEnded = true;
    this.trailers = trailers;
    this.#owner.send(this);
  }

  /** Lets the client send this many more bytes. */
  consume(bytes: number): void {
    this.#owner.consume(this, bytes);
  }

  reset(errorCode: number): void {
    this.#owner.reset(this, errorCode);
  }
}
