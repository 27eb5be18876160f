import { Client, credentials } from '@grpc/grpc-js';
import { bodiesOf, prefixBytes } from './grpc-frame.ts';
import type { GrpcRequest } from './load.ts';

export interface Write {
  /** The index of the target that the write was sent to. */
  readonly member: number;
  readonly sentMs: number;
  answeredMs: number;
  ok: boolean;
}

/** A write that nobody answers is given up after this long, which is longer than any gap that is looked for. */
const deadlineMs = 15_000;

const same = (bytes: Buffer) => bytes;

/**
 * Writes through all members at a steady pace, whether they answer or not, each write with a number of its own. Whole
 * gRPC clients, since connections break here.
 */
export class SteadyWrites {
  readonly writes: Write[] = [];
  readonly #clients: readonly Client[];
  readonly #request: Omit<GrpcRequest, 'answerBytes'>;
  readonly #bodyOf: (number: number) => Buffer;
  readonly #timer: NodeJS.Timeout;
  #underWay = 0;

  /**
   * @param everyMs between two writes to one member
   * @param numbers the numbers begin again after so many writes
   */
  constructor(
    targets: readonly string[],
    request: Omit<GrpcRequest, 'answerBytes'>,
    everyMs: number,
    numbers = Number.POSITIVE_INFINITY,
  ) {
    // A member that comes back is to be used at once.
    const options = { 'grpc.initial_reconnect_backoff_ms': 100, 'grpc.max_reconnect_backoff_ms': 500 };
    this.#clients = targets.map((target) => new Client(target, credentials.createInsecure(), options));
    this.#request = request;
    this.#bodyOf = bodiesOf(request);
    let dueMs = performance.now() + everyMs;
    this.#timer = setInterval(() => {
      // Late timers must not lower the rate.
      for (const nowMs = performance.now(); dueMs <= nowMs; dueMs += everyMs) {
        for (const [member, client] of this.#clients.entries())
          this.#write(client, member, this.writes.length % numbers);
      }
    }, everyMs);
  }

  get acknowledged(): number {
    return this.writes.filter(({ ok }) => ok).length;
  }

  /** When the first write that was sent at or after `momentMs` was acknowledged; `null` until one was. */
  firstAcknowledged(momentMs: number): number | null {
    let first: number | null = null;
    for (let i = this.writes.length - 1; i >= 0; i--) {
      const write = this.writes[i];
      if (!write || write.sentMs < momentMs) break;
      if (write.ok && (first === null || write.answeredMs < first)) first = write.answeredMs;
    }
    return first;
  }

  /** Sends nothing more and waits for what is under way. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    while (this.#underWay > 0) await new Promise((resolve) => setTimeout(resolve, 20));
    for (const client of this.#clients) client.close();
  }

  #write(client: Client, member: number, number: number): void {
    const write: Write = { member, sentMs: performance.now(), answeredMs: Number.NaN, ok: false };
    this.writes.push(write);
    this.#underWay++;
    const message = this.#bodyOf(number).subarray(prefixBytes);
    const options = { deadline: Date.now() + deadlineMs };
    client.makeUnaryRequest(this.#request.path, same, same, message, options, (error) => {
      this.#underWay--;
      write.answeredMs = performance.now();
      write.ok = !error;
    });
  }
}
