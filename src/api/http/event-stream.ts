import type { ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers';
import type { FastifyReply } from 'fastify';
import type { Call } from '../pipeline.ts';
import { unlessStuck } from '../stopping.ts';
import { commentText } from './event-text.ts';

const commentEveryMs = 15_000;

/** Unsent text of a connection from which the watch waits for the client. */
const maxBufferedBytes = 256 * 1024;

/** Writes events to one connection, no faster than the client reads them. */
export class EventStream {
  readonly #response: ServerResponse;
  readonly #comments: NodeJS.Timeout;
  readonly #call: Call;
  #corked = false;
  /** The connection has not taken everything. */
  #isUnread = false;

  /** Writes the response without the framework from here on. */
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

  /** Resolves when more may be sent. @throws RegistryError when the client does not read */
  async send(event: string | Uint8Array): Promise<void> {
    const response = this.#response;
    if (response.destroyed || response.writableEnded) return;
    this.#gather();
    response.write(event);
    if (response.writableLength > maxBufferedBytes) await unlessStuck(this.#drained());
  }

  /** What is sent in one turn of the loop leaves together. */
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

  /** Thousands of watches that leave a little unread take a lot of memory together. */
  #countUnread(): void {
    const { socket, writableLength } = this.#response;
    // A socket that the client has closed calls back at once, and the text stays: this would never end.
    if (!socket?.writable || writableLength === 0) return;
    this.#call.hold(writableLength);
    if (this.#isUnread) return;
    this.#isUnread = true;
    // An empty write ends when everything before it was sent.
    socket.write('', (error) => {
      this.#call.hold(0);
      this.#isUnread = false;
      if (!error) this.#countUnread();
    });
  }

  close(ending: string): void {
    // Node ends the process for a second write after the end.
    clearInterval(this.#comments);
    if (this.#response.destroyed) return;
    // Node 22 and 24 send the end of the response before corked data.
    this.#release();
    this.#response.end(ending);
    this.#countUnread();
  }
}
