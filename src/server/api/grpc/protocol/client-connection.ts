import type { Socket } from 'node:net';
import { setImmediate } from 'node:timers';
import { processScheduler } from '../../../../shared/base/runtime/scheduler.ts';
import { type ConnectionListener, type ConnectionOptions, ServerConnection } from '../../../http2/connection.ts';
import { recycle } from '../../../http2/output.ts';
import type { RequestHead } from '../../../http2/request-head.ts';
import type { Stream, StreamListener } from '../../../http2/stream.ts';
import { clientOf } from '../../admission/client-address.ts';
import type { Held, HeldMemory } from '../../admission/held-memory.ts';
import { receiveLater } from '../../admission/socket-queues.ts';
import type { SentAway } from './sent-away.ts';
import type { CallClient, ServerCall } from './server-call.ts';

/** How long a client has to close its side after the server has ended the connection. */
const lingerMs = 1_000;

/**
 * The most bytes that are processed without a check of the time. That many bytes can contain 400 frames of one stream.
 */
const portionBytes = 4 * 1024;

/** The estimated memory of a request whose response waits to be sent. */
const bytesPerRequest = 1024;

export type RequestHandler = (client: CallClient, stream: Stream, head: RequestHead) => StreamListener;

/** Passes bytes between a socket and its HTTP/2 connection. All output of one iteration of the event loop is one write. */
export class ClientConnection implements CallClient, ConnectionListener {
  readonly socket: Socket;
  readonly name: string;
  readMs = 0;
  readonly #handler: RequestHandler;
  readonly #memory: HeldMemory;
  readonly #sentAway: SentAway | undefined;
  /** Counts the bytes that were received and are not processed yet. */
  readonly #waiting: Held;
  /** Counts the bytes of a frame that has not arrived completely. */
  readonly #incomplete: Held;
  /** Counts the output that the client has not read, and the requests whose responses wait behind that output. */
  readonly #unread: Held;
  readonly #connection: ServerConnection;
  /** The calls whose memory is counted after the current packet has been processed. It is `null` between packets. */
  #toCount: Set<ServerCall> | null = null;
  /** The memory of the socket write that is pending because the client does not read; 0 if no write is pending. */
  #writingBytes = 0;
  /** Whether `#takeBuffered` is running. `socket.read` also emits the bytes that it returns as a `data` event. */
  #isTaking = false;
  #isFlushDue = false;
  #isEnding = false;
  /** How often `checkAlive` has run since the client last sent something. */
  #quietChecks = 0;

  constructor(
    socket: Socket,
    options: ConnectionOptions,
    memory: HeldMemory,
    handler: RequestHandler,
    sentAway?: SentAway,
  ) {
    this.#sentAway = sentAway;
    this.socket = socket;
    this.#memory = memory;
    this.name = clientOf(socket.remoteAddress);
    this.#handler = handler;
    this.#waiting = memory.of(socket);
    this.#incomplete = memory.of(socket);
    this.#unread = memory.of(socket);
    this.#connection = new ServerConnection(options, this);
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => {
      this.readMs = performance.now();
      if (this.#isTaking) return;
      if (processScheduler.isFree('receive')) this.#receiveAll(bytes);
      else this.#receiveLater(bytes);
    });
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#connection.close();
      this.#waiting.set(0);
      this.#incomplete.set(0);
      this.#unread.set(0);
    });
  }

  #receiveAll(bytes: Buffer): void {
    let rest = bytes;
    do {
      rest = rest.subarray(this.#receive(rest.subarray(0, portionBytes)));
      if (rest.length === 0) rest = this.#takeBuffered() ?? rest;
    } while (rest.length > 0 && processScheduler.hasTime());
    if (rest.length > 0) this.#receiveLater(rest);
    else if (this.socket.isPaused()) this.socket.resume();
  }

  /**
   * Takes the next portion of what the socket has read while it was paused. After `resume`, Node.js would emit those
   * packets one by one, and each would wait for an iteration of its own, so that waiting heartbeats would form no batches. The
   * rest stays in the socket, which stops reading when its buffer is full.
   */
  #takeBuffered(): Buffer | null {
    const { readableLength, destroyed } = this.socket;
    if (readableLength === 0 || destroyed) return null;
    this.#isTaking = true;
    const bytes: Buffer | null = this.socket.read(Math.min(readableLength, portionBytes));
    this.#isTaking = false;
    return bytes;
  }

  #receiveLater(bytes: Buffer): void {
    if (this.socket.destroyed) return;
    this.socket.pause();
    this.#waiting.set(bytes.length);
    const proceed = () => {
      this.#waiting.set(0);
      const { destroyed, readableEnded, errored } = this.socket;
      if (destroyed) processScheduler.backlog.dropped();
      // A little remaining input of a disconnected client is still served, because it may be a deregistration. Serving
      // more would use memory and delay its release.
      const areLastCalls = (readableEnded || errored !== null) && bytes.length <= portionBytes;
      if (!destroyed || areLastCalls) this.#receiveAll(bytes);
    };
    receiveLater(this.socket, proceed, bytes.length);
  }

  /** @returns how many bytes were processed */
  #receive(bytes: Buffer): number {
    this.#quietChecks = 0;
    const calls = new Set<ServerCall>();
    const maxBytes = this.#connection.incompleteBytes + bytes.length;
    this.#toCount = calls;
    const leftBytes = this.#connection.receive(bytes, () => processScheduler.hasTime());
    this.#toCount = null;
    for (const call of calls) call.countHeld();
    // When a frame is complete, the timeout starts again for the next frame.
    if (this.#connection.incompleteBytes < maxBytes) this.#incomplete.set(0);
    this.#incomplete.set(this.#connection.incompleteBytes);
    this.#countUnread();
    return bytes.length - leftBytes;
  }

  onRequest(stream: Stream, head: RequestHead): StreamListener {
    return this.#handler(this, stream, head);
  }

  countLater(call: ServerCall): void {
    if (this.#toCount) this.#toCount.add(call);
    else call.countHeld();
  }

  newHeld(): Held {
    return this.#memory.of(this.socket);
  }

  sendAway(): void {
    if (this.#connection.openStreams !== 1) return;
    this.#sentAway?.add(this.name);
    this.shutDown();
  }

  onOutput(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#isEnding || this.socket.destroyed) return;
    // Only one write is pending at a time, because each pending write takes much more memory than a short frame.
    while (this.#writingBytes === 0 && this.socket.writable) {
      const bytes = this.#connection.takeOutput();
      if (!bytes) {
        if (this.#connection.isOver) this.#end();
        return;
      }
      this.socket.write(bytes);
      if (this.socket.writableLength === 0) {
        recycle(bytes);
        continue;
      }
      this.#writingBytes = bytes.buffer.byteLength;
      this.socket.write('', () => this.#written());
    }
    this.#countUnread();
  }

  #written(): void {
    this.#writingBytes = 0;
    this.#unread.set(0);
    this.#flush();
  }

  /**
   * Counts the memory that waits for the client to read. This includes open streams, because nothing else counts
   * requests for unknown methods, and with HPACK such a request costs the client only 13 bytes.
   */
  #countUnread(): void {
    if (this.#writingBytes === 0) return;
    const { outputBytes, openStreams } = this.#connection;
    this.#unread.set(this.#writingBytes + outputBytes + bytesPerRequest * openStreams);
  }

  /**
   * Ends the connection, and destroys the socket a little later. Destroying it at once could discard the last output
   * while the client is still sending.
   */
  #end(): void {
    this.#isEnding = true;
    this.socket.end();
    setTimeout(() => this.socket.destroy(), lingerMs).unref();
  }

  /** Stops accepting calls, and closes the connection when the last open call has ended. */
  shutDown(): void {
    this.#connection.shutDown();
  }

  /**
   * Detects a dead client. The server calls this at a fixed interval.
   * @param quietChecks a PING is sent after this many checks without input; the next check without input closes the
   * connection
   */
  checkAlive(quietChecks: number): void {
    this.#quietChecks++;
    if (this.#quietChecks > quietChecks) this.socket.destroy();
    if (this.#quietChecks !== quietChecks) return;
    this.#connection.ping();
    // The PING is written now, so that the scheduler counts the time of the write in this iteration.
    this.#flush();
  }
}
