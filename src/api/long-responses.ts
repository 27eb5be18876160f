import { processBudget } from '../base/runtime/memory-budget.ts';
import { SharedLimit } from '../base/runtime/shared-limit.ts';

/** Shorter responses do not wait. */
export const longBytes = 16 * 1024;

/** A response that is longer than this share of the budget counts as this share, so that it can be built at all. */
const mostOfBudget = 0.25;

interface Waiting {
  /** Of the budget. */
  readonly bytes: number;
  readonly begin: (end: () => void) => void;
}

/** Lets only as many long responses be built at once as fit into a budget. The others wait, in order for each client. */
export class LongResponses {
  readonly #budget: SharedLimit;
  readonly #waiting = new Map<string, Waiting[]>();

  constructor(budgetBytes: number) {
    this.#budget = new SharedLimit(budgetBytes);
  }

  /** Resolves when the response may be built. @returns to be called when it is built */
  async begin(client: string, estimatedBytes: number): Promise<() => void> {
    const bytes = this.shareOf(estimatedBytes);
    if (!this.#waiting.has(client) && this.#budget.hasRoom(client, bytes)) return this.#take(client, bytes);
    return new Promise((begin) => {
      const waiting = this.#waiting.get(client) ?? [];
      this.#waiting.set(client, waiting);
      waiting.push({ bytes, begin });
    });
  }

  shareOf(estimatedBytes: number): number {
    return Math.min(estimatedBytes, this.#budget.total * mostOfBudget);
  }

  #take(client: string, bytes: number): () => void {
    const giveBack = this.#budget.take(client, bytes);
    return () => {
      giveBack();
      for (const [waitingClient, waiting] of this.#waiting) this.#beginWaiting(waitingClient, waiting);
    };
  }

  #beginWaiting(client: string, waiting: Waiting[]): void {
    for (let next = waiting[0]; next && this.#budget.hasRoom(client, next.bytes); next = waiting[0]) {
      waiting.shift();
      next.begin(this.#take(client, next.bytes));
    }
    if (waiting.length === 0) this.#waiting.delete(client);
  }
}

/** The memory that one response takes while it is built. */
export class ResponseRoom {
  readonly #client: string;
  readonly #responses: LongResponses;
  #bytes = 0;
  #end = () => {};
  #isOver = false;

  constructor(client: string, responses = longResponses) {
    this.#client = client;
    this.#responses = responses;
  }

  /** Of the response, or of one part of it. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Waits until the response may take this much. A response in parts calls it for each, and has one at a time. */
  readonly reserve = async (bytes: number): Promise<void> => {
    this.#end();
    this.#end = () => {};
    this.#bytes = this.#responses.shareOf(bytes);
    if (bytes < longBytes) return;
    const end = await this.#responses.begin(this.#client, bytes);
    if (this.#isOver) end();
    else this.#end = end;
  };

  release(): void {
    this.#isOver = true;
    this.#end();
  }
}

/** Of all APIs of this process. */
const longResponses = new LongResponses(processBudget.responses);
