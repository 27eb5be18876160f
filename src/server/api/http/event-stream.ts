import type { ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers';
import type { FastifyReply } from 'fastify';
import type { Call } from '../call.ts';
import { unlessStuck } from '../stopping.ts';
import { commentText } from './event-text.ts';

const commentEveryMs = 15_000;

/** When more than this many bytes are unsent, the watch waits until the client has read them. */
const maxBufferedBytes = 256 * 1024;

/** Writes events to one connection, no faster than the client reads them. */
export class EventStream {
  readonly #response: ServerResponse;
  readonly #comments: NodeJS.Timeout;
  readonly #call: Call;
  #corked = false;
  /** Whether a write is pending because the client has not read all output. */
  #isUnread = false;

  /** Takes the response over from Fastify, and sends the headers and the text `opening`. */
  constructor(reply: FastifyReply, call: Call, opening: string) {
    const { raw: response } = reply.hijack();
    response.writeHead(200, {
      ...(reply.getHeaders() as Record<string, string>),
      'content-type': 'text/event-stream; charset=utf-8',
      'x-accel-buffering': 'no',
    });
    response.write(opening);
    this.#response = response;
    this.#call = call;
    this.#comments = setInterval(() => response.write(commentText), commentEveryMs);
    response.once('close', () => clearInterval(this.#comments));
  }

  /**
   * Sends an event, and resolves when the next event may be sent.
   * @throws RegistryError if the client stops reading
   */
  async send(event: string | Uint8Array): Promise<void> {
    const response = this.#response;
    if (response.destroyed || response.writableEnded) return;
    this.#gather();
    response.write(event);
    if (response.writableLength > maxBufferedBytes) await unlessStuck(this.#drained());
  }

  /** Corks the response, so that all events of one iteration of the event loop are sent in one write. */
  #gather(): void {
    if (this.#corked) return;
    this.#corked = true;
    this.#response.cork();
    setImmediate(() => this.#release());
  }

  #release(): void {
    if (!this.#corked) return;
    this.#corked = false;
    this.#response.uncork();
    this.#countUnread();
  }

  #drained(): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        this.#response.off('drain', done).off('close', done);
        resolve();
      };
      this.#response.on('drain', done).on('close', done);
    });
  }

  /** Counts the unread output. Thousands of watches that each leave a little unread take a lot of memory together. */
  #countUnread(): void {
    const { socket, writableLength } = this.#response;
    // On a closed socket, the write below calls back at once while the output stays unsent, which would loop forever.
    if (!socket?.writable || writableLength === 0) return;
    this.#call.setWaitingBytes(writableLength);
    if (this.#isUnread) return;
    this.#isUnread = true;
    // The callback of an empty write runs when all earlier output has been sent.
    socket.write('', (error) => {
      this.#call.setWaitingBytes(0);
      this.#isUnread = false;
      if (!error) this.#countUnread();
    });
  }

  close(ending: string): void {
    // The keep-alive comments must stop first: a write after the end of the response would crash the process.
    clearInterval(this.#comments);
    if (this.#response.destroyed) return;
    this.#response.end(ending);
    this.#countUnread();
  }
}
