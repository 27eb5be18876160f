/**
 * `fetch` does not say whether it has sent a request, or how far an upload has come. In Node.js, it hands each request to a
 * dispatcher of undici, which reports both. Another `fetch` ignores the dispatcher, and then nothing is known.
 */

import { type Dispatcher, defaultDispatcher } from '../calls/dispatchers.ts';
import type { AttemptClock } from './attempt-clock.ts';

type Abort = (reason: Error) => void;
type Start = (control: Abort | { abort: Abort }, ...rest: unknown[]) => unknown;

/** undici calls one of these functions before it writes the first byte. Version 8 has replaced the first by the second. */
interface Handler {
  onConnect?: Start;
  onRequestStart?: Start;
}

/** A larger chunk of a body is written in pieces of this size, so that its progress can be seen. */
const pieceBytes = 65_536;

/** Observes one attempt, and leaves the sending to the program's dispatcher or to the global one. */
export class ObservingDispatcher implements Dispatcher<Handler> {
  readonly #sender: Dispatcher;
  readonly #clock: AttemptClock | undefined;
  #state: 'unknown' | 'connecting' | 'sent' | 'withdrawn' = 'unknown';

  constructor(own: unknown, clock: AttemptClock | undefined) {
    this.#sender = (own as Dispatcher | undefined) ?? defaultDispatcher;
    this.#clock = clock;
  }

  get isMockActive(): boolean | undefined {
    return this.#sender.isMockActive;
  }

  /** Returns true only if no byte of the request was written. In that case, none will be written later. */
  withdraw(): boolean {
    if (this.#state === 'connecting') this.#state = 'withdrawn';
    return this.#state === 'withdrawn';
  }

  dispatch(options: { readonly body?: unknown }, handler: Handler): boolean {
    const hook = handler.onRequestStart ? 'onRequestStart' : 'onConnect';
    const start = handler[hook];
    if (start) {
      if (this.#state === 'unknown') this.#state = 'connecting';
      handler[hook] = (control, ...rest) => {
        if (this.#state !== 'withdrawn') {
          this.#state = 'sent';
          this.#clock?.restart();
          return start.call(handler, control, ...rest);
        }
        const reason = new DOMException('The attempt has ended.', 'AbortError');
        return typeof control === 'function' ? control(reason) : control.abort(reason);
      };
    }
    const { body } = options;
    const isTimed = this.#clock && body && Symbol.asyncIterator in Object(body) && !this.isMockActive;
    const sent = isTimed ? { ...options, body: timed(body as AsyncIterable<Uint8Array>, this.#clock) } : options;
    return this.#sender.dispatch(sent, handler);
  }
}

/** undici asks for the next piece when the socket has taken the last one. A wait for the body's source is the caller's own. */
async function* timed(body: AsyncIterable<Uint8Array>, clock: AttemptClock): AsyncGenerator<Uint8Array> {
  clock.suspend();
  try {
    for await (const chunk of body) {
      let rest = chunk;
      for (; rest instanceof Uint8Array && rest.length > pieceBytes; rest = rest.subarray(pieceBytes)) {
        clock.restart();
        yield rest.subarray(0, pieceBytes);
      }
      clock.restart();
      yield rest;
      clock.suspend();
    }
  } finally {
    clock.restart();
  }
}
