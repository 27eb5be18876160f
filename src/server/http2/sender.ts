import { ConnectionError, errorCode, flowControlError } from './errors.ts';
import {
  appendFrame,
  appendFrameOf,
  appendNumberFrame,
  frameFlag,
  frameHeaderBytes,
  frameType,
  writeFrameHeader,
} from './frames.ts';
import { HpackEncoder } from './hpack/encoder.ts';
import type { FieldLine } from './hpack/tables.ts';
import { Output } from './output.ts';
import {
  applySettings,
  defaultPeerSettings,
  defaultWindowBytes,
  maxWindowBytes,
  type PeerSettings,
} from './settings.ts';
import type { Stream } from './stream.ts';

/** When this many bytes wait for the socket, further response data stays queued in its stream. */
const fullBytes = 64 * 1024;

/**
 * The most control frames that may wait for the socket. They bypass flow control, so a client that provokes them and
 * never reads could exhaust memory (section 10.5). This many frames take more than `fullBytes`, so sending responses
 * alone never reaches the limit.
 */
const maxControlFrames = 10_000;

/** Turns the responses of a connection into frames, as far as flow control and the socket allow. */
export class Sender {
  readonly #out = new Output();
  /** The number of control frames since the last `take`. */
  #controlFrames = 0;
  readonly #encoder: HpackEncoder;
  readonly #onOutput: () => void;
  readonly #onEnd: (stream: Stream) => void;
  /** Streams that wait only for room in the output buffer. They are served round-robin. */
  readonly #ready = new Set<Stream>();
  /** Streams that wait only for the connection's flow-control window. They are not visited until that window grows. */
  readonly #waiting = new Set<Stream>();
  #window = defaultWindowBytes;
  readonly settings: PeerSettings = { ...defaultPeerSettings };

  /**
   * @param repeated header fields that occur in many responses
   * @param onOutput is called when `take` has more bytes to return
   * @param onEnd is called when the last frame of a response is in the output
   */
  constructor(repeated: ReadonlySet<FieldLine>, onOutput: () => void, onEnd: (stream: Stream) => void) {
    this.#encoder = new HpackEncoder(repeated);
    this.#onOutput = onOutput;
    this.#onEnd = onEnd;
  }

  /**
   * Returns the output for writing one control frame.
   * @throws ConnectionError if too many control frames wait because the client does not read
   */
  control(): Output {
    if (++this.#controlFrames > maxControlFrames) {
      throw new ConnectionError(errorCode.enhanceYourCalm, 'the client does not read');
    }
    return this.output();
  }

  output(): Output {
    this.#onOutput();
    return this.#out;
  }

  get outputBytes(): number {
    return this.#out.bytes.length;
  }

  take(): Buffer | null {
    this.#fill();
    this.#controlFrames = 0;
    return this.#out.length === 0 ? null : this.#out.take();
  }

  /** Sends the stream's pending frames, as far as flow control and the output buffer allow. */
  send(stream: Stream): void {
    if (this.#ready.has(stream) || this.#waiting.has(stream)) return;
    while (this.#out.length < fullBytes && this.#canSend(stream) && !this.#needsWindow(stream)) this.#sendFrame(stream);
    this.#enqueue(stream);
  }

  forget(stream: Stream): void {
    this.#ready.delete(stream);
    this.#waiting.delete(stream);
  }

  /** Whether more would be sent if the window of the connection were larger. */
  get isWaitingForWindow(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Applies the payload of the client's SETTINGS frame, and adjusts the window of each stream.
   * @throws ConnectionError
   */
  applySettings(payload: Buffer, streams: ReadonlyMap<number, Stream>): void {
    const before = this.settings.initialWindowBytes;
    applySettings(this.settings, payload, (tableBytes) => this.#encoder.resize(tableBytes));
    const growth = this.settings.initialWindowBytes - before;
    if (growth === 0) return;
    for (const stream of streams.values()) {
      stream.sendWindow += growth;
      if (stream.sendWindow > maxWindowBytes) {
        throw flowControlError('SETTINGS_INITIAL_WINDOW_SIZE overflows a window');
      }
    }
    if (growth > 0) for (const stream of [...streams.values()]) this.send(stream);
  }

  /** Enlarges the stream's send window. Returns false if the window overflows. */
  openStream(stream: Stream, increment: number): boolean {
    stream.sendWindow += increment;
    if (stream.sendWindow > maxWindowBytes) return false;
    this.send(stream);
    return true;
  }

  openConnection(increment: number): void {
    this.#window += increment;
    if (this.#window > maxWindowBytes) {
      throw flowControlError('the window of the connection overflows');
    }
    this.#fill();
  }

  reset(streamId: number, code: number): void {
    appendNumberFrame(this.control(), frameType.rstStream, streamId, code);
  }

  /** Fills the output buffer from the queued streams, with one frame of each stream in turn. */
  #fill(): void {
    while (this.#out.length < fullBytes) {
      const queue = this.#window > 0 && this.#waiting.size > 0 ? this.#waiting : this.#ready;
      const [stream] = queue;
      if (!stream) return;
      queue.delete(stream);
      // SETTINGS may have shrunk the stream's window while the stream was queued.
      if (this.#canSend(stream) && !this.#needsWindow(stream)) this.#sendFrame(stream);
      this.#enqueue(stream);
    }
  }

  #enqueue(stream: Stream): void {
    if (this.#canSend(stream)) (this.#needsWindow(stream) ? this.#waiting : this.#ready).add(stream);
  }

  /** Whether the stream has something to send that its own window allows. */
  #canSend(stream: Stream): boolean {
    if (stream.isClosed) return false;
    if (stream.head) return true;
    return stream.content.length > 0 ? stream.sendWindow > 0 : stream.isLocalEnded;
  }

  /** Whether the window of the connection must grow before the stream can send its next frame. */
  #needsWindow(stream: Stream): boolean {
    return this.#window <= 0 && !stream.head && stream.content.length > 0;
  }

  #sendFrame(stream: Stream): void {
    if (stream.head) {
      const { head } = stream;
      stream.head = null;
      const isAll = stream.isLocalEnded && !stream.trailers && stream.content.length === 0;
      this.#sendFields(stream, head, isAll);
    } else if (stream.content[0]) this.#sendData(stream, stream.content[0]);
    else if (stream.trailers) this.#sendFields(stream, stream.trailers, true);
    else {
      appendFrame(this.output(), frameType.data, frameFlag.endStream, stream.id, 0);
      this.#onEnd(stream);
    }
  }

  #sendData(stream: Stream, next: Buffer): void {
    const length = Math.min(next.length, this.settings.maxFrameBytes, fullBytes, stream.sendWindow, this.#window);
    const out = this.output();
    const at = appendFrame(out, frameType.data, 0, stream.id, length);
    next.copy(out.bytes, at, 0, length);
    stream.sendWindow -= length;
    this.#window -= length;
    if (length < next.length) stream.content[0] = next.subarray(length);
    else {
      stream.content.shift();
      if (stream.content.length === 0 && !stream.isLocalEnded) stream.listener?.onDrain();
    }
  }

  #sendFields(stream: Stream, fields: readonly FieldLine[], isEnd: boolean): void {
    const out = this.output();
    const start = out.append(frameHeaderBytes);
    this.#encoder.encode(fields, out);
    const length = out.length - start - frameHeaderBytes;
    const endStream = isEnd ? frameFlag.endStream : 0;
    const { maxFrameBytes } = this.settings;
    if (length <= maxFrameBytes) {
      writeFrameHeader(out.bytes, start, frameType.headers, frameFlag.endHeaders | endStream, stream.id, length);
    } else {
      const block = Buffer.from(out.bytes.subarray(start + frameHeaderBytes, out.length));
      out.length = start;
      for (let at = 0; at < length; at += maxFrameBytes) {
        const part = block.subarray(at, at + maxFrameBytes);
        const type = at === 0 ? frameType.headers : frameType.continuation;
        const flags = (at === 0 ? endStream : 0) | (at + part.length === length ? frameFlag.endHeaders : 0);
        appendFrameOf(out, type, flags, stream.id, part);
      }
    }
    if (isEnd) this.#onEnd(stream);
  }
}
