import { ConnectionError, errorCode, flowControlError, frameSizeError, protocolError } from './errors.ts';
import { type FieldBlock, FieldBlocks } from './field-blocks.ts';
import { FloodLimit } from './flood-limit.ts';
import { type Frame, FrameReader, withoutPadding } from './frame-reader.ts';
import { appendFrame, appendFrameOf, appendNumberFrame, frameFlag, frameType, writeUint32 } from './frames.ts';
import { HpackDecoder } from './hpack/decoder.ts';
import type { Field } from './hpack/tables.ts';
import { ReceiveWindow } from './receive-window.ts';
import { areValidTrailers, type RequestHead, requestHead } from './request-head.ts';
import { Sender } from './sender.ts';
import { appendSettings, defaultWindowBytes, maxWindowBytes, settingId } from './settings.ts';
import { Stream, type StreamListener, type StreamOwner } from './stream.ts';

export interface ConnectionOptions {
  readonly maxConcurrentStreams: number;
  /** Header section of a request, as counted for SETTINGS_MAX_HEADER_LIST_SIZE. */
  readonly maxHeadBytes: number;
  /** Content that one stream may send before it is consumed. The listener must limit the memory of all streams together. */
  readonly streamWindowBytes: number;
  /** Content that may be on its way. It is renewed on arrival, so that streams that wait do not stop the others. */
  readonly connectionWindowBytes: number;
  /** Fields that occur in many responses. The same objects must be used in the responses. */
  readonly repeatedFields: ReadonlySet<Field>;
  /** A monotonic clock, for limits per second. */
  readonly nowMs: () => number;
}

export interface ConnectionListener {
  onRequest(stream: Stream, head: RequestHead): StreamListener;
  /** `takeOutput` has something to return, or the connection is over. */
  onOutput(): void;
}

const pingPayload = Buffer.alloc(8);

const tooLargeHead: readonly Field[] = [{ name: ':status', value: '431' }];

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
  /** Cancelled requests cost more than they cost the client (CVE-2023-44487), as do those that must be reset here. */
  readonly #resets: FloodLimit;
  readonly #controlFrames: FloodLimit;
  #lastStreamId = 0;
  /** Frames on closed streams up to this one are ignored: the client may have sent them before it knew (section 5.1). */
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
    // Clients in Go send a PING in each round trip while they receive something.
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

  /** The output that is left is the last. */
  get isOver(): boolean {
    return this.#isClosed || (this.#isShuttingDown && this.#streams.size === 0);
  }

  /** Memory that an incomplete frame or field block takes. */
  get incompleteBytes(): number {
    return this.#frames.incompleteBytes + this.#blocks.incompleteBytes;
  }

  /** Memory of the output that was not taken. */
  get outputBytes(): number {
    return this.#sender.outputBytes;
  }

  get openStreams(): number {
    return this.#streams.size;
  }

  /**
   * @param hasTime asked between frames of different streams: ten bytes can complete a request that takes long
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

  /** Takes no more requests. Those that have begun continue (section 6.8). */
  shutDown(): void {
    if (this.#isShuttingDown || this.#isClosed) return;
    this.#isShuttingDown = true;
    this.#goAway(errorCode.noError, '');
  }

  /** Ends all streams: the socket is closed. */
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

  /** Ends the connection when the client made an error (section 5.4.1). */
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
        if (frame.streamId !== 0) throw protocolError('GOAWAY has a stream');
        if (frame.payload.length < 8) throw frameSizeError('GOAWAY has an invalid length');
        this.#controlFrames.take();
        break;
      case frameType.priority:
        if (frame.streamId === 0) throw protocolError('PRIORITY has no stream');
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
    // Also for streams that are ignored: later blocks refer to this one (section 4.3).
    const fields = this.#decoder.decode(block.bytes, this.#options.maxHeadBytes);
    const stream = this.#streams.get(streamId);
    if (stream) this.#trailers(stream, fields, isEnd);
    else if (streamId > this.#lastStreamId) this.#request(streamId, fields, isEnd);
    else if (streamId > this.#highestResetId) throw protocolError('HEADERS has a stream that was used before');
    else this.#controlFrames.take();
  }

  #request(streamId: number, fields: readonly Field[] | null, isEnd: boolean): void {
    // After GOAWAY, the client sends it again on another connection.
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
    // It may have been refused already.
    if (stream.isClosed) stream.listener.onClose();
    else if (isEnd) this.#requestEnded(stream);
  }

  #trailers(stream: Stream, fields: readonly Field[] | null, isEnd: boolean): void {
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
    if (streamId !== 0) throw protocolError('SETTINGS has a stream');
    // A new size of windows is applied to each stream.
    this.#controlFrames.take(1 + this.#streams.size / 16);
    if (flags & frameFlag.ack) {
      if (payload.length > 0) throw frameSizeError('an acknowledgement of SETTINGS is not empty');
      return;
    }
    // Before anything that the new settings allow to send: the client applies them when it reads this (section 6.5.3).
    appendFrame(this.#sender.control(), frameType.settings, frameFlag.ack, 0, 0);
    this.#sender.applySettings(payload, this.#streams);
  }

  #ping({ flags, streamId, payload }: Frame): void {
    if (streamId !== 0) throw protocolError('PING has a stream');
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
   * Tiny windows make many tiny frames (CVE-2019-9511). The clients of gRPC's C library send tiny increments, too, with each
   * call, but not while something waits for them.
   */
  #checkIncrement(increment: number, isAwaited: boolean): void {
    if (increment < 64 && isAwaited) this.#controlFrames.take();
  }

  /** @returns `undefined` for a closed stream. @throws ConnectionError for an idle one (section 5.1) */
  #streamOf(streamId: number, frame: string): Stream | undefined {
    const stream = this.#streams.get(streamId);
    if (stream) return stream;
    if (streamId === 0) throw protocolError(`${frame} has no stream`);
    if (streamId % 2 === 0 || (streamId > this.#lastStreamId && !this.#isShuttingDown)) {
      throw protocolError(`${frame} has a stream that has not begun`);
    }
    return undefined;
  }

  /** For a frame whose stream the client has ended before (section 5.1). */
  #refuseFrame(streamId: number, stream: Stream | undefined): void {
    if (stream) this.#streamError(stream, errorCode.streamClosed);
    else if (streamId <= this.#lastStreamId && streamId > this.#highestResetId) {
      this.#resets.take();
      this.#sender.reset(streamId, errorCode.streamClosed);
    }
  }

  /** Section 5.4.2. */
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
    // The rest of the request is not needed (section 8.1).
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
    // Former tables of the map still refer to the stream. They would move the whole request to the old generation.
    stream.listener = null;
    listener?.onClose();
    if (this.isOver) this.#listener.onOutput();
  }

  #renew(streamId: number, increment: number): void {
    if (increment > 0) appendNumberFrame(this.#sender.control(), frameType.windowUpdate, streamId, increment);
  }
}
