import type { Clock } from '../base/clock.ts';
import { processBacklog } from '../base/runtime/backlog.ts';
import { FairQueue } from '../base/runtime/fair-queue.ts';
import { systemClock } from '../base/runtime/system-environment.ts';
import { Turns } from '../base/runtime/turns.ts';
import type { RequestKind } from './admission/budget.ts';

/** Time in one turn of the event loop in which requests may begin. */
const defaultTurnMs = 5;

const resolved = Promise.resolve();

/**
 * Limits how many requests begin in one turn of the event loop. Hundreds can arrive in one turn, and parsing and
 * validating one can take a millisecond. Consensus must not wait for all of them.
 */
export class RequestTurns {
  readonly #clock: Clock;
  readonly #turns: Turns;
  readonly #turnMs: number;
  readonly #waiting = new FairQueue<() => void>();
  #isBeginning = false;
  /** End of the time in this turn; `null` before the first request of the turn. */
  #untilMs: number | null = null;

  constructor(clock: Clock, turnMs = defaultTurnMs) {
    this.#clock = clock;
    this.#turns = new Turns(clock);
    this.#turnMs = turnMs;
  }

  /** Resolves when the next request of this client may begin. Clients take turns. */
  next(client: string): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(client, resolve);
      if (!this.#isBeginning) this.#beginNext();
    });
  }

  readonly #beginNext = (): void => {
    this.#isBeginning = !this.#waiting.isEmpty;
    if (!this.#isBeginning) return;
    if (this.#hasTime()) {
      this.#waiting.shift()?.();
      void resolved.then(this.#afterPromises);
    } else void this.#turns.end().then(this.#beginNext);
  };

  /** The request runs until it waits for something, so that its time counts. */
  readonly #afterPromises = (): void => process.nextTick(this.#beginNext);

  #hasTime(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#untilMs === null) {
      this.#untilMs = nowMs + this.#turnMs;
      void this.#turns.end().then(() => {
        this.#untilMs = null;
      });
    }
    return nowMs < this.#untilMs;
  }
}

/** Longer bodies are batches of heartbeats, or nonsense. Parsing one of 1 MiB can take 50 ms. */
const mostBytesOfHeartbeat = 4 * 1024;

/**
 * Thousands of watches that are opened at once do not delay registrations, and single heartbeats never wait.
 * `monitoring`: requests that need no place, such as those for metrics.
 */
const turnsOf: Readonly<Record<RequestKind | 'heartbeats' | 'monitoring', RequestTurns | null>> = {
  heartbeat: null,
  heartbeats: new RequestTurns(systemClock),
  monitoring: new RequestTurns(systemClock),
  other: new RequestTurns(systemClock),
  watch: new RequestTurns(systemClock),
};

/**
 * Waits until a request may be parsed and validated. For all APIs of this process together.
 * @param bodyBytes that have to be parsed
 */
export function turnToBegin(kind: RequestKind | null, client: string, bodyBytes = 0): Promise<void> {
  const isBatch = kind === 'heartbeat' && bodyBytes > mostBytesOfHeartbeat;
  const turn = turnsOf[isBatch ? 'heartbeats' : (kind ?? 'monitoring')]?.next(client) ?? resolved;
  if (isBatch) void turn.then(processBacklog.enter(client, bodyBytes));
  return turn;
}

const searches = new RequestTurns(systemClock);
const searchesInOneService = new RequestTurns(systemClock);

/**
 * Waits until a search may begin. All reads that wait for the leader continue together, and the first step of a search through
 * 70,000 services takes 100 ms.
 * @param isInOneService most reads are. They have a queue of their own, so that they do not wait for long searches
 */
export function turnToSearch(client: string, isInOneService = false): Promise<void> {
  return (isInOneService ? searchesInOneService : searches).next(client);
}

const responses = new RequestTurns(systemClock);

/** Waits until the result of a read may be sent: thousands can get the same one at once, and long polls end together. */
export function turnToSend(client: string): Promise<void> {
  return responses.next(client);
}
