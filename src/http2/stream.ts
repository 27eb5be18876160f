import type { Field } from './hpack/tables.ts';
import type { ReceiveWindow } from './receive-window.ts';

/** Receives the request of one stream after its header section. */
export interface StreamListener {
  /**
   * A part of the content. The client may send more when `Stream.consume` was called for it.
   * @param bytes to be copied if they are kept for long, as they are a part of a larger buffer
   */
  onData(bytes: Buffer): void;
  /** The request is complete. */
  onEnd(): void;
  /** All of the response is on its way, as far as it was written. */
  onDrain(): void;
  /** Both sides are done, or the stream was reset. Nothing follows. */
  onClose(): void;
}

/** The connection of a stream. */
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
  /** Content that the request must still have; `undefined` without `content-length`. */
  contentLeft: number | undefined;
  /** Created with the first DATA frame. */
  receiveWindow: ReceiveWindow | null = null;

  sendWindow: number;
  /** The response, as far as it waits to be sent: header section, content, trailer section. */
  head: readonly Field[] | null = null;
  readonly content: Buffer[] = [];
  isLocalEnded = false;
  trailers: readonly Field[] | null = null;

  constructor(id: number, sendWindow: number, owner: StreamOwner) {
    this.id = id;
    this.sendWindow = sendWindow;
    this.#owner = owner;
  }

  /** Whether a part of the response waits for the client. */
  get isBlocked(): boolean {
    return this.content.length > 0 || this.head !== null;
  }

  /** @param isEnd the response has no content */
  respond(head: readonly Field[], isEnd = false): void {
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
  end(trailers: readonly Field[] | null = null): void {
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
