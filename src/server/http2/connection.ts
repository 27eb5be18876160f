import { ConnectionError, errorCode, flowControlError, frameSizeError, protocolError } from './errors.ts';
import { type FieldBlock, FieldBlocks } from './field-blocks.ts';
import { FloodLimit } from './flood-limit.ts';
import { type Frame, FrameReader, withoutPadding } from './frame-reader.ts';
import { appendFrame, appendFrameOf, appendNumberFrame, frameFlag, frameType, writeUint32 } from './frames.ts';
import { HpackDecoder } from './hpack/decoder.ts';
import type { FieldLine } from './hpack/tables.ts';
import { ReceiveWindow } from './receive-window.ts';
import { areValidTrailers, type RequestHead, requestHead } from './request-head.ts';
import { Sender } from './sender.ts';
import { appendSettings, defaultWindowBytes, maxWindowBytes, settingId } from './settings.ts';
import { Stream, type StreamListener, type StreamOwner } from './stream.ts';

export interface ConnectionOptions {
  readonly maxConcurrentStreams: number;
  /** The size limit for the headers of a request, counted as for SETTINGS_MAX_HEADER_LIST_SIZE. */
  readonly maxHeadBytes: number;
  /** The flow-control window of each stream. The listener must limit the memory of all streams together. */
  readonly streamWindowBytes: number;
  /**
   * The flow-control window of the connection. It is renewed as data arrives, so a waiting stream does not block
   * others.
   */
  readonly connectionWindowBytes: number;
  /**
   * Header fields that occur in many responses, and so belong in the HPACK table. They are compared by object identity.
   */
  readonly repeatedFields: ReadonlySet<FieldLine>;
  /** A monotonic clock, for limits per second. */
  readonly nowMs: () => number;
}

export interface ConnectionListener {
  onRequest(stream: Stream, head: RequestHead): StreamListener;
  /** Called when `takeOutput` has bytes to return, or when the connection is over. */
  onOutput(): void;
}

const pingPayload = Buffer.alloc(8);

const tooLargeHead: readonly FieldLine[] = [{ name: ':status', value: '431' }];

/** The server's side of an HTTP/2 connection (RFC 9113): bytes in, events and bytes out. */
export class ServerConnection implements StreamOwner {
  readonly #options: ConnectionOptions;
  readonly #listener: ConnectionListener;
  readonly #frames = new FrameReader();
  readonly #blocks = new FieldBlocks();
  readonly #decoder = new HpackDecoder();
  readonly #sender: Sender;
  readonly #window: ReceiveWindow;
  readonly #streams = new Map<number, Stream>();
  /**
   * Limits stream resets by either side, because a reset request costs the server more than the client
   * (CVE-2023-44487).
   */
  readonly #resets: FloodLimit;
  readonly #controlFrames: FloodLimit;
  #lastStreamId = 0;
  /**
   * The highest stream id that this server has reset. Frames on closed streams up to this id are ignored, because the
   * client may have sent them before it received the reset (section 5.1).
   */
  #highestResetId = 0;
  #isShuttingDown = false;
  #isClosed = false;
  #error: Error | null = null;

  constructor(options: ConnectionOptions, listener: ConnectionListener) {
    const { nowMs, connectionWindowBytes, maxHeadBytes } = options;
    this.#options = options;
    this.#listener = listener;
    this.#window = new ReceiveWindow(connectionWindowBytes);
    this.#resets = new FloodLimit('cancelled or invalid requests', 5_000, 200, nowMs);
    // The limit is high because Go clients send a PING in each round trip while they receive data.
    this.#controlFrames = new FloodLimit('control frames', 20_000, 20_000, nowMs);
    this.#sender = new Sender(
      options.repeatedFields,
      () => listener.onOutput(),
      (stream) => this.#responseSent(stream),
    );
    const out = this.#sender.output();
    appendSettings(out, [
      [settingId.maxConcurrentStreams, options.maxConcurrentStreams],
      [settingId.initialWindowSize, options.streamWindowBytes],
      [settingId.maxHeaderListSize, maxHeadBytes],
    ]);
    appendNumberFrame(out, frameType.windowUpdate, 0, connectionWindowBytes - defaultWindowBytes);
  }

  /** The client's error that ended the connection. */
  get error(): Error | null {
    return this.#error;
  }

  /** Whether the connection has ended. The caller sends the remaining output and then closes the socket. */
  get isOver(): boolean {
    return this.#isClosed || (this.#isShuttingDown && this.#streams.size === 0);
  }

  /** Memory that an incomplete frame or field block takes. */
  get incompleteBytes(): number {
    return this.#frames.incompleteBytes + this.#blocks.incompleteBytes;
  }

  /** The memory of the output that `takeOutput` has not returned yet. */
  get outputBytes(): number {
    return this.#sender.outputBytes;
  }

  get openStreams(): number {
    return this.#streams.size;
  }

  /**
   * Processes bytes from the client.
   * @param hasTime is called between frames of different streams, and stops the processing if it returns false: even a
   *   tiny frame can complete a request that takes long to handle
   * @returns how many bytes at the end were not processed, and must be passed again
   */
  receive(bytes: Buffer, hasTime: () => boolean = () => true): number {
    let leftBytes = 0;
    this.#guard(() => {
      let streamId: number | null = null;
      for (const frame of this.#frames.read(bytes)) {
        if (streamId !== null && streamId !== frame.streamId && !hasTime()) {
          leftBytes = this.#frames.bytesFromFrame;
          return;
        }
        streamId = frame.streamId;
        this.#blocks.check(frame);
        this.#receive(frame);
        if (this.#isClosed) return;
      }
    });
    return leftBytes;
  }

  takeOutput(): Buffer | null {
    return this.#sender.take();
  }

  ping(): void {
    this.#guard(() => appendFrameOf(this.#sender.control(), frameType.ping, 0, 0, pingPayload));
  }

  /** Sends GOAWAY and accepts no more requests. Requests that have begun continue (section 6.8). */
  shutDown(): void {
    if (this.#isShuttingDown || this.#isClosed) return;
    this.#isShuttingDown = true;
    this.#goAway(errorCode.noError, '');
  }

  /** Ends all streams, because the socket is closed. */
  close(): void {
    this.#isClosed = true;
    this.#blocks.clear();
    for (const stream of [...this.#streams.values()]) this.#closeStream(stream);
  }

  send(stream: Stream): void {
    if (!this.#isClosed) this.#sender.send(stream);
  }

  consume(stream: Stream, bytes: number): void {
    if (stream.isRemoteEnded || stream.isClosed) return;
    this.#guard(() => this.#renew(stream.id, stream.receiveWindow?.consume(bytes) ?? 0));
  }

  reset(stream: Stream, code: number): void {
    if (!stream.isClosed) this.#guard(() => this.#resetStream(stream, code));
  }

  /** Runs `work`, and ends the connection with GOAWAY if it throws a `ConnectionError` (section 5.4.1). */
  #guard(work: () => void): void {
    if (this.#isClosed) return;
    try {
      work();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#error = error;
      this.#goAway(error.code, error.message);
      this.close();
    }
  }

  #goAway(code: number, reason: string): void {
    const out = this.#sender.output();
    const at = appendFrame(out, frameType.goAway, 0, 0, 8 + reason.length);
    writeUint32(out.bytes, at, this.#lastStreamId);
    writeUint32(out.bytes, at + 4, code);
    out.bytes.write(reason, at + 8, 'latin1');
  }

  #receive(frame: Frame): void {
    switch (frame.type) {
      case frameType.data:
        this.#data(frame);
        break;
      case frameType.headers:
        if (frame.streamId % 2 === 0) throw protocolError('HEADERS has an invalid stream');
        this.#fields(this.#blocks.headers(frame));
        break;
      case frameType.continuation:
        this.#fields(this.#blocks.continuation(frame));
        break;
      case frameType.rstStream:
        this.#rstStream(frame);
        break;
      case frameType.settings:
        this.#settings(frame);
        break;
      case frameType.ping:
        this.#ping(frame);
        break;
      case frameType.windowUpdate:
        this.#windowUpdate(frame);
        break;
      case frameType.pushPromise:
        throw protocolError('a client sent PUSH_PROMISE');
      case frameType.goAway:
        if (frame.streamId !== 0) throw protocolError('GOAWAY must use stream 0');
        if (frame.payload.length < 8) throw frameSizeError('GOAWAY has an invalid length');
        this.#controlFrames.take();
        break;
      case frameType.priority:
        if (frame.streamId === 0) throw protocolError('PRIORITY must not use stream 0');
        if (frame.payload.length !== 5) throw frameSizeError('PRIORITY has an invalid length');
        this.#controlFrames.take();
        break;
      default: // Unknown types must be ignored (section 5.5).
        this.#controlFrames.take();
    }
  }

  #data(frame: Frame): void {
    const { streamId, payload } = frame;
    const isEnd = (frame.flags & frameFlag.endStream) !== 0;
    const stream = this.#streamOf(streamId, 'DATA');
    if (!this.#window.receive(payload.length)) throw flowControlError('the window of the connection is exceeded');
    this.#renew(0, this.#window.consume(payload.length));
    const content = withoutPadding(frame);
    if (content.length === 0 && !isEnd) this.#controlFrames.take();
    if (!stream || stream.isRemoteEnded) {
      this.#refuseFrame(streamId, stream);
      return;
    }
    stream.receiveWindow ??= new ReceiveWindow(this.#options.streamWindowBytes);
    if (stream.contentLeft !== undefined) stream.contentLeft -= content.length;
    if (!stream.receiveWindow.receive(payload.length)) this.#streamError(stream, errorCode.flowControlError);
    else if ((stream.contentLeft ?? 0) < 0) this.#streamError(stream, errorCode.protocolError);
    else {
      if (payload.length > content.length) this.consume(stream, payload.length - content.length);
      if (content.length > 0) stream.listener?.onData(content);
      if (isEnd && !stream.isClosed) this.#requestEnded(stream);
    }
  }

  #fields(block: FieldBlock | null): void {
    if (!block) return;
    const { streamId, isEnd } = block;
    // Blocks of ignored streams are decoded too, because they update the HPACK table for later blocks (section 4.3).
    const fields = this.#decoder.decode(block.bytes, this.#options.maxHeadBytes);
    const stream = this.#streams.get(streamId);
    if (stream) this.#trailers(stream, fields, isEnd);
    else if (streamId > this.#lastStreamId) this.#request(streamId, fields, isEnd);
    else if (streamId > this.#highestResetId) throw protocolError('HEADERS has a stream that was used before');
    else this.#controlFrames.take();
  }

  #request(streamId: number, fields: readonly FieldLine[] | null, isEnd: boolean): void {
    // A request after GOAWAY is ignored. The client retries it on another connection.
    if (this.#isShuttingDown) return;
    this.#lastStreamId = streamId;
    const stream = new Stream(streamId, this.#sender.settings.initialWindowBytes, this);
    stream.isRemoteEnded = isEnd;
    if (this.#streams.size >= this.#options.maxConcurrentStreams) {
      this.#resetStream(stream, errorCode.refusedStream);
      return;
    }
    this.#streams.set(streamId, stream);
    const head = fields && requestHead(fields);
    if (!head) {
      if (fields) this.#streamError(stream, errorCode.protocolError);
      else {
        this.#resets.take();
        stream.respond(tooLargeHead, true);
      }
      return;
    }
    stream.contentLeft = head.contentLength;
    stream.listener = this.#listener.onRequest(stream, head);
    // `onRequest` may have refused the request and closed the stream before the listener was set.
    if (stream.isClosed) stream.listener.onClose();
    else if (isEnd) this.#requestEnded(stream);
  }

  #trailers(stream: Stream, fields: readonly FieldLine[] | null, isEnd: boolean): void {
    if (stream.isRemoteEnded) this.#streamError(stream, errorCode.streamClosed);
    else if (!isEnd || !fields || !areValidTrailers(fields)) this.#streamError(stream, errorCode.protocolError);
    else this.#requestEnded(stream);
  }

  #requestEnded(stream: Stream): void {
    stream.isRemoteEnded = true;
    if (stream.contentLeft) this.#streamError(stream, errorCode.protocolError);
    else stream.listener?.onEnd();
  }

  #rstStream({ streamId, payload }: Frame): void {
    if (payload.length !== 4) throw frameSizeError('RST_STREAM has an invalid length');
    const stream = this.#streamOf(streamId, 'RST_STREAM');
    if (stream) this.#closeStream(stream);
    this.#resets.take();
  }

  #settings({ flags, streamId, payload }: Frame): void {
    if (streamId !== 0) throw protocolError('SETTINGS must use stream 0');
    // SETTINGS can change the window of every stream, so its cost grows with the number of streams.
    this.#controlFrames.take(1 + this.#streams.size / 16);
    if (flags & frameFlag.ack) {
      if (payload.length > 0) throw frameSizeError('an acknowledgement of SETTINGS is not empty');
      return;
    }
    // The acknowledgement must precede all frames that use the new settings: the client waits for it (section 6.5.3).
    appendFrame(this.#sender.control(), frameType.settings, frameFlag.ack, 0, 0);
    this.#sender.applySettings(payload, this.#streams);
  }

  #ping({ flags, streamId, payload }: Frame): void {
    if (streamId !== 0) throw protocolError('PING must use stream 0');
    if (payload.length !== 8) throw frameSizeError('PING has an invalid length');
    this.#controlFrames.take();
    if (flags & frameFlag.ack) return;
    appendFrameOf(this.#sender.control(), frameType.ping, frameFlag.ack, 0, payload);
  }

  #windowUpdate({ streamId, payload }: Frame): void {
    if (payload.length !== 4) throw frameSizeError('WINDOW_UPDATE has an invalid length');
    const increment = payload.readUInt32BE() & maxWindowBytes;
    if (streamId === 0) {
      if (increment === 0) throw protocolError('WINDOW_UPDATE has no increment');
      this.#checkIncrement(increment, this.#sender.isWaitingForWindow);
      this.#sender.openConnection(increment);
      return;
    }
    const stream = this.#streamOf(streamId, 'WINDOW_UPDATE');
    if (!stream) return;
    this.#checkIncrement(increment, stream.isBlocked);
    if (increment === 0) this.#streamError(stream, errorCode.protocolError);
    else if (!this.#sender.openStream(stream, increment)) this.#streamError(stream, errorCode.flowControlError);
  }

  /**
   * Counts a tiny window increment against the flood limit, because tiny windows cause many tiny frames
   * (CVE-2019-9511). It counts only while data waits for the window: gRPC's C library sends harmless tiny increments
   * with each call.
   */
  #checkIncrement(increment: number, isAwaited: boolean): void {
    if (increment < 64 && isAwaited) this.#controlFrames.take();
  }

  /**
   * @returns `undefined` for a closed stream
   * @throws ConnectionError for an idle stream (section 5.1)
   */
  #streamOf(streamId: number, frame: string): Stream | undefined {
    const stream = this.#streams.get(streamId);
    if (stream) return stream;
    if (streamId === 0) throw protocolError(`${frame} must not use stream 0`);
    if (streamId % 2 === 0 || (streamId > this.#lastStreamId && !this.#isShuttingDown)) {
      throw protocolError(`${frame} has a stream that has not begun`);
    }
    return undefined;
  }

  /** Responds with STREAM_CLOSED to a frame on a stream that the client has already ended (section 5.1). */
  #refuseFrame(streamId: number, stream: Stream | undefined): void {
    if (stream) this.#streamError(stream, errorCode.streamClosed);
    else if (streamId <= this.#lastStreamId && streamId > this.#highestResetId) {
      this.#resets.take();
      this.#sender.reset(streamId, errorCode.streamClosed);
    }
  }

  /**
   * Resets a stream because of an error of the client, and counts the reset against the flood limit (section 5.4.2).
   */
  #streamError(stream: Stream, code: number): void {
    this.#resets.take();
    this.#resetStream(stream, code);
  }

  #resetStream(stream: Stream, code: number): void {
    this.#sender.reset(stream.id, code);
    this.#highestResetId = Math.max(this.#highestResetId, stream.id);
    this.#closeStream(stream);
  }

  #responseSent(stream: Stream): void {
    // The response is complete, so the stream is reset if the client is still sending its request (section 8.1).
    if (stream.isRemoteEnded) this.#closeStream(stream);
    else this.#resetStream(stream, errorCode.noError);
  }

  #closeStream(stream: Stream): void {
    if (stream.isClosed) return;
    stream.isClosed = true;
    this.#streams.delete(stream.id);
    this.#sender.forget(stream);
    stream.content.length = 0;
    const { listener } = stream;
    // Discarded internal tables of the `Map` still refer to the stream. If the stream kept its listener, the garbage
    // collector would move the whole request to the old generation.
    stream.listener = null;
    listener?.onClose();
    if (this.isOver) this.#listener.onOutput();
  }

  #renew(streamId: number, increment: number): void {
    if (increment > 0) appendNumberFrame(this.#sender.control(), frameType.windowUpdate, streamId, increment);
  }
}
