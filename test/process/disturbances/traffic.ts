/** Makes calls by name, and judges them by what the servers have seen. */

import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../released-packages/load.ts';
import type { CallerSettings, CallRequest, Library, Reply } from './callers.ts';
import type { Counts } from './measures.ts';
import { makeServiceName, type Trial } from './trial.ts';

/** A server's record of one request. */
export interface Arrival {
  /** The header `x-call`, which all requests of one call have. */
  readonly call: string;
  readonly method: string;
  /** The random body that the server has sent, if that response completes the call. */
  readonly receipt?: string | undefined;
}

/** Sends one request of a call. A path stands for a URL of the service. */
export type Send = (method: CallRequest['method'], url: string, headers?: CallRequest['headers']) => Promise<Reply>;

/** A call can have several requests, and returns the last reply. */
export type Call = (send: Send) => Promise<Reply>;

/** No attempt reaches this limit on a busy machine. */
const patientMs = 20_000;

const pauseMs = 50;

/** The traffic of one caller to one service. */
export class Traffic {
  readonly service = makeServiceName();
  readonly #trial: Trial;
  readonly #settings: CallerSettings;
  readonly #arrivals: Arrival[] = [];
  /** The last reply of each call that counts. */
  readonly #replies = new Map<string, Reply>();
  #callCount = 0;

  constructor(trial: Trial, library: Library, attemptTimeoutMs = patientMs) {
    this.#trial = trial;
    this.#settings = { registry: trial.registry, service: this.service, library, attemptTimeoutMs };
  }

  note(arrival: Arrival): void {
    this.#arrivals.push(arrival);
  }

  /** Waits until the caller has found the service, because its first lookup can time out while all programs start. */
  async connect(): Promise<void> {
    await until(`the first call with ${this.#settings.library}`, async () => {
      const { url, text } = await this.prepare((send) => send('GET', '/'));
      if (url === undefined) throw new Error(text);
      return true;
    });
  }

  /** Makes a call that only prepares a case, and does not count. */
  prepare(call: Call, lane = 0): Promise<Reply> {
    return call(this.#senderFor(`preparation-${++this.#callCount}`, lane));
  }

  /** Makes one call, and then waits a moment, so that the client's timers run as they do in a real program. */
  async make(call: Call, lane = 0): Promise<void> {
    const id = `call-${++this.#callCount}`;
    this.#replies.set(id, await call(this.#senderFor(id, lane)));
    await sleep(pauseMs);
  }

  async repeat(times: number, call: Call, lane = 0): Promise<void> {
    for (let count = 0; count < times; count++) await this.make(call, lane);
  }

  /** Repeats a call for as long as a disturbance lasts. */
  async repeatDuring<Result>(disturbance: Promise<Result>, call: Call): Promise<Result> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    disturbance.then(end, end);
    while (!isOver) await this.make(call);
    return disturbance;
  }

  /** A call has failed unless its caller has got a receipt that a server has issued for it. */
  count(): Counts & { readonly failedCalls: number } {
    const arrivals = this.#arrivals.filter(({ call }) => this.#replies.has(call));
    if (arrivals.length === 0) throw new Error(`No call with ${this.#settings.library} has reached a server.`);
    const completed = arrivals.filter(({ call, receipt }) => receipt === this.#replies.get(call)?.text);
    const posts = arrivals.filter(({ method }) => method === 'POST').map(({ call }) => call);
    return {
      failedCalls: this.#replies.size - completed.length,
      ...(posts.length > 0 && { repeatedPosts: posts.length - new Set(posts).size }),
    };
  }

  #senderFor(id: string, lane: number): Send {
    return (method, url, headers) =>
      this.#trial.contender.callers.send(this.#settings, {
        method,
        url: new URL(url, `http://${this.service}`).href,
        headers: { ...headers, 'x-call': id },
        lane,
      });
  }
}

/** Returns a call that reads or pays, as the trial's seed decides. */
export function readOrPay({ random }: Trial): Call {
  const choices = random.fork('methods');
  return (send) => (choices.chance(0.5) ? send('GET', '/items/') : send('POST', '/payments'));
}
